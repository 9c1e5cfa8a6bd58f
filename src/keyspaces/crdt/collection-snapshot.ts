import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { clientKeyOf, fieldKeyOf, nameIn } from '../../lib/field-key.ts';
import { ENCODED_PER_SLICE } from '../../lib/time-slices.ts';
import { ChunkedOutput } from '../../protocol/rdb/chunked-output.ts';
import { beginExpiringHash, EXPIRING_HASH } from '../../protocol/rdb/expiring-hashes.ts';
import { beginTable, type ElementOutput, TABLE_ENCODINGS } from '../../protocol/rdb/value-output.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { RecordRef, RecordStore } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { CrdtType } from '../../storage/records/value-type.ts';
import { fieldIn, scoreIn } from './field-names.ts';
import type { FieldRecords, KeyState } from './field-records.ts';

/**
 * Encodes a collection as an RDB value, as it was when the snapshot was created. The format has the number of fields,
 * then the fields in any order, so a field that is about to change is encoded ahead of its turn (copy-on-write).
 * The few fields of a map are encoded at once.
 */
export class CollectionSnapshot {
  readonly slot: number;
  readonly #key: Buffer;
  readonly #type: CrdtType;
  readonly #store: RecordStore;
  /** The timestamps of the fields that are not encoded yet, by the hashes of their records. Names may be long. */
  readonly #pending = new Map<number, Stamp[]>();
  readonly #out = new ChunkedOutput();
  readonly #add: ElementOutput;
  #preservedBytes = 0;

  /** The key must hold a collection. */
  constructor(store: RecordStore, records: FieldRecords, state: KeyState, hasFieldExpiry: boolean) {
    const { key, stats, visible } = state;
    this.slot = slotOf(key);
    this.#key = Buffer.from(key);
    this.#type = visible.type!;
    this.#store = store;
    const earliestMs = hasFieldExpiry && this.#type === 'hash' ? (records.deadlines?.earliestOf(key) ?? NEVER) : NEVER;
    this.#out.u8(earliestMs === NEVER ? TABLE_ENCODINGS[this.#type] : EXPIRING_HASH);
    this.#add =
      earliestMs === NEVER
        ? beginTable(this.#out, this.#type, visible.size)
        : beginExpiringHash(this.#out, visible.size, earliestMs);
    for (const { name, value, dot } of records.visibleFieldsOf(state))
      if (stats!.isMap) this.#write(name, value, NEVER);
      else this.#pending.getOrInsertComputed(store.hashOf(fieldKeyOf(key, name)), () => []).push(dot.stamp);
  }

  /** Roughly the memory of the old fields. */
  get preservedBytes(): number {
    return Math.min(this.#preservedBytes, this.#out.unreadBytes);
  }

  /** Call this before any field record changes. */
  willChange(hash: number, ref: RecordRef): void {
    this.#preservedBytes += this.#encode(hash, ref);
  }

  /** The next bytes; none at the end. */
  take(): Uint8Array {
    let bytes = this.#out.unreadBytes;
    for (const hash of this.#pending.keys()) {
      if (bytes >= ENCODED_PER_SLICE) break;
      this.#store.scan(this.slot, hash, 1, ref => (bytes += this.#encode(hash, ref)), hash);
    }
    return this.#out.take();
  }

  /** Encodes a record if the snapshot still needs it. @returns its size, or 0. */
  #encode(hash: number, ref: RecordRef): number {
    const { records } = this.#store;
    const stamps = this.#pending.get(hash);
    if (!stamps?.includes(records.stampOf(ref)) || !records.isField(ref) || records.isTombstone(ref)) return 0;
    const [fieldKey, value] = [records.keyView(ref), records.valueView(ref)];
    if (!clientKeyOf(fieldKey).equals(this.#key)) return 0;
    stamps.splice(stamps.indexOf(records.stampOf(ref)), 1);
    if (stamps.length === 0) this.#pending.delete(hash);
    this.#write(nameIn(fieldKey), value, records.expiryAtMs(ref));
    return records.bytesOf(ref);
  }

  #write(name: Buffer, value: Buffer, atMs: number): void {
    this.#add(fieldIn(name), value, this.#type === 'zset' ? scoreIn(value) : atMs);
  }
}
