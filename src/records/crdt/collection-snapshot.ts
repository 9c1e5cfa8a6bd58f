import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { clientKeyOf, fieldKeyOf, nameIn } from '../../lib/field-key.ts';
import { ENCODED_PER_SLICE, PER_TASK } from '../../lib/time-slices.ts';
import { ChunkedOutput } from '../../protocol/rdb/chunked-output.ts';
import { beginExpiringHash, EXPIRING_HASH } from '../../protocol/rdb/expiring-hashes.ts';
import { beginTable, type ElementOutput, TABLE_ENCODINGS } from '../../protocol/rdb/value-output.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { RecordRef, RecordStore } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { CrdtType } from '../../storage/records/value-type.ts';
import { fieldIn, idOfName, scoreIn } from './field-names.ts';
import type { FieldRecords, KeyState } from './field-records.ts';
import { MAX_FIELDS } from './limits.ts';

/** The heap of an entry in `SlotScan.changed`, without its name. */
const CHANGED_BYTES = 80;

interface SlotScan {
  /** -1 at the end. */
  nextHash: number;
  /** The fields that have changed since the snapshot, by `idOfName`. */
  readonly changed: Set<string>;
  changedBytes: number;
  /** Whether the snapshot has this record of the key, if it is unchanged. */
  readonly has: (name: Buffer, ref: RecordRef) => boolean;
}

/**
 * Encodes a collection as an RDB value, as it was when the snapshot was created. The format has the number of fields,
 * then the fields in any order, so a field that is about to change is encoded ahead of its turn (copy-on-write).
 * The few fields of a map are encoded at once. Those of a large collection are too many to list, so it scans their slot.
 */
export class CollectionSnapshot {
  readonly slot: number;
  readonly #key: Buffer;
  readonly #type: CrdtType;
  readonly #store: RecordStore;
  /** The timestamps of the fields that are not encoded yet, by the hashes of their records. Names may be long. */
  readonly #pending = new Map<number, Stamp[]>();
  readonly #scan: SlotScan | undefined;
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
    if (visible.size > MAX_FIELDS) {
      const deleted = records.deletionsOf(key)?.deleted;
      const has = (name: Buffer, ref: RecordRef): boolean => {
        const isDeleted = deleted?.covers(records.writeAt(name, ref)) === true;
        return records.isVisible({ ...records.liveAt(this.#key, name, ref)!, isDeleted }, visible);
      };
      this.#scan = { nextHash: 0, changed: new Set(), changedBytes: 0, has };
      return;
    }
    for (const { name, value, dot } of records.visibleFieldsOf(state))
      if (stats!.isMap) this.#write(name, value, NEVER);
      else this.#pending.getOrInsertComputed(store.hashOf(fieldKeyOf(key, name)), () => []).push(dot.stamp);
  }

  /** Roughly the memory of the old fields. */
  get preservedBytes(): number {
    return Math.min(this.#preservedBytes, this.#out.unreadBytes) + (this.#scan?.changedBytes ?? 0);
  }

  /** Call this before any field record changes. */
  willChange(hash: number, ref: RecordRef): void {
    this.#preservedBytes += this.#encode(hash, ref);
  }

  /** Call this after a field has been written or deleted. */
  changed(key: Buffer, name: Buffer): void {
    const scan = this.#scan;
    if (scan === undefined || scan.nextHash < 0 || !key.equals(this.#key) || scan.changed.has(idOfName(name))) return;
    scan.changed.add(idOfName(name));
    scan.changedBytes += CHANGED_BYTES + idOfName(name).length;
  }

  /** The next bytes; none at the end. */
  take(): Uint8Array {
    let bytes = this.#out.unreadBytes;
    for (const hash of this.#pending.keys()) {
      if (bytes >= ENCODED_PER_SLICE) break;
      this.#store.scan(this.slot, hash, 1, ref => (bytes += this.#encode(hash, ref)), hash);
    }
    const scan = this.#scan;
    const encode = (ref: RecordRef, hash: number): number => (bytes += this.#encode(hash, ref));
    while (scan !== undefined && scan.nextHash >= 0 && bytes < ENCODED_PER_SLICE)
      scan.nextHash = this.#store.scan(this.slot, scan.nextHash, PER_TASK.records, encode);
    return this.#out.take();
  }

  /** Encodes a record if the snapshot still needs it. @returns its size, or 0. */
  #encode(hash: number, ref: RecordRef): number {
    const { records } = this.#store;
    const [scan, stamps] = [this.#scan, this.#pending.get(hash)];
    const isAhead = scan ? scan.nextHash >= 0 && hash >= scan.nextHash : stamps?.includes(records.stampOf(ref));
    if (!isAhead || !records.isField(ref) || records.isTombstone(ref)) return 0;
    const [fieldKey, value] = [records.keyView(ref), records.valueView(ref)];
    if (!clientKeyOf(fieldKey).equals(this.#key)) return 0;
    if (scan && (scan.changed.has(idOfName(nameIn(fieldKey))) || !scan.has(nameIn(fieldKey), ref))) return 0;
    stamps?.splice(stamps.indexOf(records.stampOf(ref)), 1);
    if (stamps?.length === 0) this.#pending.delete(hash);
    this.#write(nameIn(fieldKey), value, records.expiryAtMs(ref));
    return records.bytesOf(ref);
  }

  #write(name: Buffer, value: Buffer, atMs: number): void {
    this.#add(fieldIn(name), value, this.#type === 'zset' ? scoreIn(value) : atMs);
  }
}
