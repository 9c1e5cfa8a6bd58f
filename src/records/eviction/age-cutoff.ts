import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { clientKeyOf } from '../../lib/field-key.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { RecordRef, RecordStore } from '../../storage/record-store.ts';
import { afterFlush } from '../../storage/records/counter-writes.ts';
import type { StoredRecord } from '../../storage/records/record.ts';

const SAMPLED_RECORDS = 1_024;
/** Coprime to the number of slots, so that the sample visits each at most once and is spread evenly. */
const SLOT_STRIDE = 6_257;

/** The records that a flush scans, unless it must offset more writes: a few milliseconds of work. */
const SCANNED_RECORDS = 32_768;
/** A flush removes about one record for each slot that it scans. With fewer, its messages would not be worth it. */
const MIN_SCANNED_SLOTS = 256;

/**
 * The timestamp for a flush that frees this share of the store's memory, or less if that would scan too many records.
 * The store must have some.
 *
 * @param neededBytes the flush scans more slots to free about this much more.
 */
export function nextFlushStamp(store: RecordStore, share: number, neededBytes: number): Stamp {
  const wanted = stampOfOldest(store, share);
  const slots = store.slots.toArray();
  const records = store.accounts.keyCount + store.accounts.tombstoneCount;
  const affordable = Math.max(MIN_SCANNED_SLOTS, (SCANNED_RECORDS * slots.length) / records);
  const scanned = Math.ceil(affordable + (neededBytes * records) / store.memory.usedBytes);
  if (scanned >= slots.length) return wanted;
  const oldest = new Float64Array(slots.map(slot => store.accounts.oldestStampIn(slot))).sort();
  return Math.min(wanted, Math.max(oldest[scanned - 1]!, store.flushedUpTo + 1));
}

/** Estimates the timestamp up to which the store's records take this share of its memory. */
function stampOfOldest(store: RecordStore, share: number): Stamp {
  const sample: { readonly stamp: Stamp; readonly bytes: number }[] = [];
  const perSlot = Math.max(8, Math.ceil(SAMPLED_RECORDS / store.slots.toArray().length));
  const add = (ref: RecordRef): void =>
    void sample.push({ stamp: store.records.stampOf(ref), bytes: store.records.bytesOf(ref) });
  for (let i = 0; i < SLOT_COUNT && sample.length < SAMPLED_RECORDS; i++)
    store.scan((i * SLOT_STRIDE) % SLOT_COUNT, 0, perSlot, add);
  let left = share * sample.reduce((sum, { bytes }) => sum + bytes, 0);
  for (const { stamp, bytes } of sample.sort((a, b) => a.stamp - b.stamp)) {
    left -= bytes;
    if (left <= 0) return stamp;
  }
  return sample.at(-1)!.stamp;
}

export interface FlushedKey {
  readonly key: Buffer;
  /** An expired counter: the flush removes the `SET` whose expiry has hidden a concurrent increment. */
  readonly isRevived: boolean;
}

/**
 * The clients' keys that lose a value, a field, an increment or an expiry in a flush. That may be all keys, so they are
 * listed outside the heap. The store may change while the list is read.
 *
 * @param wantsAll false may omit keys of which nothing remains.
 */
export function keysFlushedBy(store: RecordStore, upTo: Stamp, wantsAll: boolean): Iterable<FlushedKey> {
  const list = new ByteWriter();
  const inSlot = new Map<string, boolean>();
  const isFlushedValue = ({ dot, value }: StoredRecord): boolean => value !== undefined && dot.stamp <= upTo;
  const visit = (ref: RecordRef): void => {
    if (store.records.beginningOf(ref) > upTo) return;
    const isTombstone = store.records.isTombstone(ref);
    if (store.records.counterOf(ref) !== undefined) {
      const record = store.records.read(ref);
      const left = afterFlush(store.actors, record, upTo);
      if (left === record || (isTombstone && left?.value === undefined)) return;
    } else if (isTombstone || !(wantsAll || store.records.isField(ref))) return;
    else if (store.records.isFieldMap(ref) && !store.fieldMaps.at(ref).fields.some(isFlushedValue)) return;
    const name = keyName(clientKeyOf(store.records.keyView(ref)));
    if (!isTombstone || !inSlot.has(name)) inSlot.set(name, isTombstone);
  };
  for (const slot of store.accounts.slotsFlushedBy(upTo)) {
    if (wantsAll || store.accounts.newestStampIn(slot) > upTo) store.scan(slot, 0, Number.POSITIVE_INFINITY, visit);
    for (const [name, isRevived] of inSlot) {
      list.latin1(name);
      list.u8(Number(isRevived));
    }
    if (inSlot.size > 0) inSlot.clear();
  }
  return keysIn(list.view());
}

function* keysIn(list: Buffer): Generator<FlushedKey, void> {
  for (const input = readerOf(list); input.remaining > 0;)
    yield { key: Buffer.from(input.raw(input.varint())), isRevived: input.u8() === 1 };
}
