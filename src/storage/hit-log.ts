import { slotOf } from '../protocol/redis/slots.ts';
import type { RecordReader } from './hash-table/packed-records.ts';

/** The limit of keys between two calls of `take`. Further hits are dropped. */
const MAX_KEYS = 8_192;
const FILTER_BITS = 12;

interface LoggedStore {
  readonly records: RecordReader;
  hashOf(key: Uint8Array): number;
}

/** The keys that clients have read in one store, to be reported to the replicas that evict. Most repeats are omitted. */
export class HitLog {
  #positions: number[] = [];
  /** A direct-mapped cache of the logged records. */
  readonly #logged = new Int32Array(1 << FILTER_BITS);

  add(store: LoggedStore, ref: number): void {
    const index = Math.imul(ref, 0x9e3779b1) >>> (32 - FILTER_BITS);
    if (this.#logged[index] === ref || this.#positions.length === MAX_KEYS) return;
    this.#logged[index] = ref;
    const key = store.records.keyView(ref);
    this.#positions.push(slotOf(key) * 2 ** 32 + store.hashOf(key));
  }

  /** Empties the log. @returns the `ScanPosition` of each key. */
  take(): readonly number[] {
    const positions = this.#positions;
    if (positions.length > 0) this.#logged.fill(0);
    this.#positions = [];
    return positions;
  }
}
