import type { Histogram } from '../../lib/histogram.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import type { LatencySpikes } from './latency-spikes.ts';

/** A `SLOWLOG` entry. */
export interface SlowCommand {
  readonly id: number;
  /** Unix milliseconds. */
  readonly wallMs: number;
  readonly micros: number;
  /** Truncated for display. */
  readonly args: readonly Buffer[];
  /** The client's database, address and name. */
  readonly db: number;
  readonly address: string;
  readonly name: string;
}

export interface SlowCommands {
  /** The threshold for logging a command; −1 disables the log. */
  slowerThanMicros: number;
  maxLength: number;
  readonly length: number;
  /** Newest first. */
  latest(count: number): readonly SlowCommand[];
  clear(): void;
}

/** The calls of one command that were refused before they ran, and the calls that replied with an error. */
export interface CommandErrors {
  readonly rejected: number;
  readonly failed: number;
}

/** Statistics for `INFO`, `SLOWLOG` and `LATENCY`. */
export interface StatsPort {
  readonly slowCommands: SlowCommands;
  readonly hotKeys: HotKeyTracking;
  readonly spikes: LatencySpikes;
  /** The latencies of this node's client commands over all keyspaces, by full command name. */
  latencyByCommand(): ReadonlyMap<string, Histogram>;
  errorsByCommand(): ReadonlyMap<string, CommandErrors>;
  /** Counters and gauges for `INFO`, by section. */
  statistics(): Readonly<Record<string, string | number>>;
  /** Resets the client command counters. */
  resetStatistics(): void;
  /** Counts of error replies by error code, such as `OOM`. */
  errorsByCode(): ReadonlyMap<string, number>;
}

export type HotKeyMetric = 'cpu' | 'net';

export interface HotKeyOptions {
  readonly metrics: readonly HotKeyMetric[];
  /** How many keys to show. */
  readonly count: number;
  readonly durationMs: number;
  /** One in this many commands is attributed to its keys. */
  readonly sampleRatio: number;
  /** Undefined for all. */
  readonly slots: ReadonlySet<number> | undefined;
}

/** Microseconds, and bytes of requests and replies. */
export type Usage = Record<HotKeyMetric, number>;

export interface HotKeyReport {
  readonly options: HotKeyOptions;
  readonly startedWallMs: number;
  /** The time since then, and the CPU time of the process in it. */
  readonly elapsed: { readonly ms: number; readonly userMs: number; readonly systemMs: number };
  /** Of all commands, those in the selected slots, the samples among these, and the shares of their keys. */
  readonly usage: Readonly<Record<'all' | 'selected' | 'sampled' | 'keys', Usage>>;
  /** Hottest first. */
  keysBy(metric: HotKeyMetric): readonly { readonly db: number; readonly key: Buffer; readonly amount: number }[];
}

/** The state behind `HOTKEYS`. */
export interface HotKeyTracking {
  readonly isActive: boolean;
  start(options: HotKeyOptions): void;
  stop(): void;
  reset(): void;
  /** Undefined before the first start, and after a reset. */
  report(): HotKeyReport | undefined;
}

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
