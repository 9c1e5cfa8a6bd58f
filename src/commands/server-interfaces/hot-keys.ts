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
