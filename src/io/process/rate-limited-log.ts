import type { Log, LogFields } from '../../lib/ports/log.ts';

/** Rate-limits warnings that any client can cause: logs each event at most once per `intervalMs`. */
export class RateLimitedLog {
  readonly #log: Log;
  readonly #intervalMs: number;
  readonly #loggedMs = new Map<string, number>();

  constructor(log: Log, intervalMs: number) {
    this.#log = log;
    this.#intervalMs = intervalMs;
  }

  /** @param event must come from a fixed set of strings. */
  warn(event: string, fields: LogFields): void {
    const nowMs = performance.now();
    const last = this.#loggedMs.get(event);
    if (last !== undefined && nowMs - last < this.#intervalMs) return;
    this.#loggedMs.set(event, nowMs);
    this.#log.warn(event, fields);
  }
}
