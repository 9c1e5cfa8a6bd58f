import { viewOf } from '../../../lib/byte-range.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import { MAX_SHARDS } from '../../../protocol/redis/databases.ts';
import { hashTagOf } from '../../../protocol/redis/slots.ts';
import { NEVER } from '../../../storage/records/record.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { RESCAN } from './events.ts';
import type { Delivery } from './outbox.ts';

/** Retired shards are forgotten once this many others have delivered after them. */
const MAX_SENDERS = 4 * MAX_SHARDS;

/** For each sender the number of its next chunk. The most recent sender is last. */
type Positions = readonly (readonly [sender: string, next: number])[];

/**
 * Deduplicates the deliveries to a feed's stream. Its record in the internal dataset is in the stream's slot, and so
 * moves with it.
 */
export class Inbox {
  readonly #internal: Dataset;
  readonly #key: Buffer;

  constructor(internal: Dataset, feedId: string, slot: number) {
    this.#internal = internal;
    this.#key = Buffer.from(`inbox:${feedId}${hashTagOf(slot)}`);
  }

  /** @returns the events that are new. The caller must append them in the same log entry. */
  accept(sender: string, { first, chunks }: Delivery): Buffer {
    const stored = this.#internal.valueInPlace(this.#key, 'string');
    const positions: Positions = stored === undefined ? [] : JSON.parse(viewOf(stored).toString());
    const expected = positions.find(([each]) => each === sender)?.[1] ?? 1;
    const next = first + chunks.length;
    if (next <= expected) return NO_BYTES;
    const updated = [...positions.filter(([each]) => each !== sender), [sender, next]].slice(-MAX_SENDERS);
    const record = Buffer.from(JSON.stringify(updated));
    this.#internal.shared.withoutDefaultTtl(() => this.#internal.put(this.#key, record, NEVER));
    return Buffer.concat(first > expected ? [RESCAN, ...chunks] : chunks.slice(expected - first));
  }

  delete(): void {
    this.#internal.remove(this.#key);
  }
}
