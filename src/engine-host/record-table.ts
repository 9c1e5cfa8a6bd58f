import type { Actors } from '../cluster/clocks/actors.ts';
import { ByteReader, MalformedMessageError } from '../lib/byte-reader.ts';
import { ByteWriter } from '../lib/byte-writer.ts';
import type { Disk, DiskEntry, KeyRange } from '../lib/ports/disk.ts';
import type { DiskTable } from '../lib/ports/disk-tables.ts';
import { MAX_INLINE_VALUE } from '../storage/hash-table/record-layout.ts';
import type { RecordJournal } from '../storage/observers.ts';
import type { StoredRecord } from '../storage/records/record.ts';
import { RecordCodec } from './wire/record-codec.ts';

export type RecordTableNumber = (typeof DiskTable)['record' | 'fallbackRecord'];

/** The parts of a record's disk key. The slot comes before the key, so that a slot is one range of the disk. */
export interface RecordKey {
  readonly db: number;
  readonly slot: number;
  readonly key: Buffer;
}

/**
 * Values of this size are passed to the disk by reference, as in the store and on the bus: copying would take too long.
 */
export const LARGE_BYTES = 1 << 20;

/** The write operations of a disk. */
export interface Changes extends Pick<Disk, 'put' | 'delete' | 'deleteRange'> {
  /** Overrides `LARGE_BYTES`. */
  readonly largeBytes?: number;
}

/**
 * The records of one keyspace on disk.
 *
 *     key    table u8 · db u8 · slot u16 · key
 *     value  the record as on the bus (`RecordCodec`), with its value at the end
 *
 * Actors are written by name, because their numbers are valid in one process only.
 */
export class RecordTable implements RecordJournal {
  readonly #disk: Changes;
  readonly #table: number;
  readonly #db: number;
  readonly #codec: RecordCodec;
  readonly #key = new ByteWriter(256);
  readonly #to = new ByteWriter(8);
  readonly #value = new ByteWriter();

  constructor(disk: Changes, table: number, db: number, actors: Actors) {
    this.#disk = disk;
    this.#table = table;
    this.#db = db;
    this.#codec = new RecordCodec(actors);
  }

  recordStored(slot: number, key: Uint8Array, record: StoredRecord): void {
    const out = this.#value;
    out.reset();
    this.#codec.writeVersion(out, record);
    const { value } = record;
    if (value !== undefined && value.length >= (this.#disk.largeBytes ?? LARGE_BYTES))
      return this.#disk.put(this.#keyOf(slot, key), out.view(), value);
    if (value !== undefined) out.raw(value);
    this.#disk.put(this.#keyOf(slot, key), out.view());
  }

  recordRemoved(slot: number, key: Uint8Array): void {
    this.#disk.delete(this.#keyOf(slot, key));
  }

  slotDropped(slot: number): void {
    this.deleteSlots(slot, slot + 1);
  }

  cleared(): void {
    this.deleteSlots(0, END_OF_SLOTS);
  }

  /** Deletes the records of the slots `[fromSlot, toSlot)`. */
  deleteSlots(fromSlot: number, toSlot: number): void {
    const to = this.#to;
    to.reset();
    this.#writePrefix(to, toSlot);
    this.#disk.deleteRange(this.#keyOf(fromSlot, NO_KEY), to.view());
  }

  #keyOf(slot: number, key: Uint8Array): Buffer {
    const out = this.#key;
    out.reset();
    this.#writePrefix(out, slot);
    out.raw(key);
    return out.view();
  }

  #writePrefix(out: ByteWriter, slot: number): void {
    out.u8(this.#table);
    out.u8(this.#db);
    out.u16(slot);
  }
}

/** Above every slot number. */
const END_OF_SLOTS = 0xffff;
const NO_KEY = new Uint8Array(0);

/** Like `Disk.scan`, but an entry that cannot be decoded counts as damaged too. */
export function scanDecoding(disk: Disk, range: KeyRange, { entry, damaged, end }: Parameters<Disk['scan']>[2]): void {
  const decode = (found: DiskEntry): void => {
    try {
      entry(found);
    } catch (error) {
      if (!(error instanceof MalformedMessageError)) throw error;
      damaged(found.key);
    }
  };
  disk.scan(...range, { entry: decode, damaged, end });
}

/** Decodes the entries of `RecordTable`. */
export class RecordReader {
  readonly #codec: RecordCodec;
  readonly #input = new ByteReader();

  constructor(actors: Actors) {
    this.#codec = new RecordCodec(actors);
  }

  /** Decodes the disk key `bytes[keyAt, keyEnd)`. The record's key is a view. @throws MalformedMessageError */
  key(bytes: Buffer, keyAt = 0, keyEnd = bytes.length): RecordKey {
    const input = this.#input;
    input.open(bytes, keyAt + 1, keyEnd);
    return { db: input.u8(), slot: input.u16(), key: input.rest() };
  }

  /** Decodes the disk value `bytes[valueAt, valueEnd)`. The record's value is a view. @throws MalformedMessageError */
  record(bytes: Buffer, valueAt = 0, valueEnd = bytes.length): StoredRecord {
    this.#input.open(bytes, valueAt, valueEnd);
    return this.#codec.readToEnd(this.#input);
  }

  /** Like `record`, but copies a long value, which a store would otherwise keep as a view of the read buffer. */
  recordToStore(bytes: Buffer, valueAt: number, valueEnd: number): StoredRecord {
    const record = this.record(bytes, valueAt, valueEnd);
    const { value } = record;
    return value === undefined || value.length <= MAX_INLINE_VALUE ? record : { ...record, value: Buffer.from(value) };
  }
}
