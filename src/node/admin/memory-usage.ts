import type { Server } from '../../commands/core/server.ts';
import type { ServerMemory } from '../../commands/server-ports/process.ts';
import type { ProcessFacts } from '../node-options.ts';

/** The sampling interval for the peak. `INFO` takes samples too. */
const INTERVAL_MS = 1_000;

/** Measures this node's memory usage and tracks its peak. */
export class MemoryUsage {
  readonly #process: ProcessFacts;
  readonly #server: Pick<Server, 'connections' | 'keyspaces'>;
  readonly #isPreset: boolean;
  #peakBytes = 0;
  #peakRecordBytes = 0;
  #nextMs = 0;

  constructor(process: ProcessFacts, server: Pick<Server, 'connections' | 'keyspaces'>, isPreset: boolean) {
    this.#isPreset = isPreset;
    this.#process = process;
    this.#server = server;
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
    this.#peakRecordBytes = Math.max(this.#peakRecordBytes, recordBytes);
    this.#peakBytes = Math.max(this.#peakBytes, usedBytes);
    const limited = this.#isPreset ? { usedBytes: recordBytes, peakBytes: this.#peakRecordBytes } : undefined;
    return { residentBytes, usedBytes, peakBytes: this.#peakBytes, clientBytes, limited };
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + INTERVAL_MS;
    this.measure();
  }
}
