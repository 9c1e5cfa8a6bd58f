import type { Histogram } from '../../lib/histogram.ts';
import type { LatencySpikes } from '../server/latency-spikes.ts';
import type { HotKeyTracking } from './hot-keys.ts';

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
