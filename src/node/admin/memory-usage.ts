import type { Server } from '../../commands/ports/server.ts';
import type { ServerMemory } from '../../commands/ports/stats.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import { fullBytesOf, workingLimitsOf } from '../options/memory-plan.ts';
import type { NodeOptions, ProcessFacts } from '../options/node-options.ts';

/** The sampling interval for the peak. `INFO` takes samples too. */
const INTERVAL_MS = 1_000;

/** Measures this node's memory usage, tracks its peak, and gives what the data leaves to working memory. */
export class MemoryUsage {
  readonly #process: ProcessFacts;
  readonly #server: Pick<Server, 'connections' | 'keyspaces'>;
  readonly #working: WorkingMemory;
  readonly #options: NodeOptions;
  #peakBytes = 0;
  #peakRecordBytes = 0;
  #nextMs = 0;

  constructor(
    process: ProcessFacts,
    server: Pick<Server, 'connections' | 'keyspaces'>,
    working: WorkingMemory,
    options: NodeOptions,
  ) {
    this.#options = options;
    this.#process = process;
    this.#server = server;
    this.#working = working;
    this.#limitWorkingMemory(0);
  }

  measure(): ServerMemory {
    const { residentBytes, heapUsedBytes } = this.#process.memory();
    let clientBytes = 0;
    for (const { queuedBytes } of this.#server.connections()) clientBytes += queuedBytes;
    let usedBytes = heapUsedBytes + clientBytes;
    let recordBytes = 0;
    for (const keyspace of this.#server.keyspaces()) {
      usedBytes += keyspace.reservedBytes;
      recordBytes += keyspace.usedBytes;
    }
    this.#limitWorkingMemory(recordBytes);
    this.#peakRecordBytes = Math.max(this.#peakRecordBytes, recordBytes);
    this.#peakBytes = Math.max(this.#peakBytes, usedBytes);
    const limited =
      this.#options.preset !== undefined ? { usedBytes: recordBytes, peakBytes: this.#peakRecordBytes } : undefined;
    return { residentBytes, usedBytes, peakBytes: this.#peakBytes, clientBytes, working: this.#working, limited };
  }

  #limitWorkingMemory(dataBytes: number): void {
    const { limits } = this.#process;
    if (limits === undefined) return;
    const { keyspaces, maxMemoryTotalBytes } = this.#options;
    const ownLimits = keyspaces.map(({ maxMemoryBytes }) => maxMemoryBytes);
    this.#working.limits = workingLimitsOf(limits, dataBytes, fullBytesOf(maxMemoryTotalBytes?.() ?? 0, ownLimits));
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + INTERVAL_MS;
    this.measure();
  }
}
