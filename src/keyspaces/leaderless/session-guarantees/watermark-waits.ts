import type { Stamp } from '../../../cluster/clocks/hybrid-clock.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';

interface Awaited {
  readonly keyspace: Keyspace;
  readonly upTo: Stamp;
  readonly untilMs: number;
  readonly done: () => void;
}

/** Runs rounds of anti-entropy with the other owners of a keyspace. */
export type SyncKeyspace = (keyspace: Keyspace, done: (unavailable?: string) => void) => void;

/** Sessions that wait for the sync watermark to reach a timestamp. They share anti-entropy rounds. */
export class WatermarkWaits {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #sync: SyncKeyspace;
  #awaited: Awaited[] = [];
  readonly #syncing = new Set<Keyspace>();

  constructor(clock: Clock, timeoutMs: number, sync: SyncKeyspace) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#sync = sync;
  }

  add(keyspace: Keyspace, upTo: Stamp, done: () => void): void {
    this.#awaited.push({ keyspace, upTo, untilMs: this.#clock.monotonicMs() + this.#timeoutMs, done });
    this.#begin(keyspace);
  }

  tick(): void {
    if (this.#awaited.length === 0) return;
    const nowMs = this.#clock.monotonicMs();
    this.#end(({ keyspace, upTo, untilMs }) => upTo <= keyspace.syncWatermark.upTo || nowMs >= untilMs);
  }

  /** One round delivers what the other owners lack. The next proves that they have it. */
  #begin(keyspace: Keyspace): void {
    if (this.#syncing.has(keyspace)) return;
    this.#syncing.add(keyspace);
    this.#sync(keyspace, unavailable => {
      this.#syncing.delete(keyspace);
      const isFailed = unavailable !== undefined;
      this.#end(each => each.keyspace === keyspace && (isFailed || each.upTo <= keyspace.syncWatermark.upTo));
      if (this.#awaited.some(each => each.keyspace === keyspace)) this.#begin(keyspace);
    });
  }

  #end(isDone: (awaited: Awaited) => boolean): void {
    const over = this.#awaited.filter(isDone);
    this.#awaited = this.#awaited.filter(each => !over.includes(each));
    for (const { done } of over) done();
  }
}
