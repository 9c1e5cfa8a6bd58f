import type { WorkingMemory } from '../../lib/working-memory.ts';

/** The memory of this node's process. */
export interface ServerMemory {
  /** Physical memory. */
  readonly residentBytes: number;
  /** The JavaScript heap, plus the off-heap memory of records and client buffers. */
  readonly usedBytes: number;
  readonly peakBytes: number;
  readonly clientBytes: number;
  readonly working: Readonly<Pick<WorkingMemory, 'usedBytes' | 'limits'>>;
  /** Only under the preset: the records, which `maxmemory` limits. */
  readonly limited?: { readonly usedBytes: number; readonly peakBytes: number } | undefined;
}

/** The process and its machine. */
export interface ProcessPort {
  readonly version: string;
  /** 40 random hexadecimal digits, new at every start. */
  readonly runId: string;
  readonly processId: number;
  /** Absolute paths; empty if there is none. */
  readonly executable: string;
  readonly configFile: string;
  readonly port: number;
  readonly startedWallMs: number;
  readonly machine: { readonly os: string; readonly memoryBytes: number };
  memory(): ServerMemory;
  /** Shuts down gracefully, as on a signal. */
  shutDown(): void;
}
