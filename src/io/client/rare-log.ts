import type { Log, LogFields } from '../../ports/log.ts';

const INTERVAL_MS = 1000;

/** For warnings that any client can cause: logs each event at most once a second. */
export class RareLog {
  readonly #log: Log;
  readonly #loggedMs = new Map<string, number>();

  constructor(log: Log) {
    this.#log = log;
  }

  /** @param event one of a fixed number of texts. */
  warn(event: string, fields: LogFields): void {
    const nowMs = performance.now();
    const last = this.#loggedMs.get(event);
    if (last !== undefined && nowMs - last < INTERVAL_MS) return;
    this.#loggedMs.set(event, nowMs);
    this.#log.warn(event, fields);
  }
}
