import type { Actors } from '../../cluster/clocks/actors.ts';
import { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import type { Disk } from '../../lib/ports/disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import type { ConflictStore, KeyedLosingVersion } from '../../storage/records/conflict-journal.ts';

/**
 * The versions of one keyspace that lost against concurrent writes, on disk.
 *
 *     key    table u8 · db u8 · sequence f64
 *     value  key · dot · 1 and the value, or 0 for a deletion
 */
export class ConflictTable implements ConflictStore {
  readonly #disk: Disk;
  readonly #db: number;
  readonly #codec: RecordCodec;
  readonly #key = new ByteWriter(16);
  readonly #value = new ByteWriter();

  constructor(disk: Disk, db: number, actors: Actors) {
    this.#disk = disk;
    this.#db = db;
    this.#codec = new RecordCodec(actors);
  }

  added(sequence: number, { key, dot, value }: KeyedLosingVersion): void {
    const out = this.#value;
    out.reset();
    out.bytes(key);
    this.#codec.writeDot(out, dot.actor, dot.stamp);
    out.u8(value === undefined ? 0 : 1);
    if (value !== undefined) out.raw(value);
    this.#disk.put(this.#keyOf(sequence), out.view());
  }

  dropped(sequence: number): void {
    this.#disk.delete(this.#keyOf(sequence));
  }

  #keyOf(sequence: number): Buffer {
    const out = this.#key;
    out.reset();
    out.u8(DiskTable.conflict);
    out.u8(this.#db);
    out.f64(sequence);
    return out.view();
  }
}

/** @throws MalformedMessageError */
export function readConflict(
  codec: RecordCodec,
  diskKey: Buffer,
  bytes: Buffer,
): { readonly db: number; readonly sequence: number; readonly conflict: KeyedLosingVersion } {
  const keyReader = readerOf(diskKey);
  keyReader.u8();
  const db = keyReader.u8();
  const sequence = keyReader.f64();
  const input = readerOf(bytes);
  const key = Buffer.from(input.bytes());
  const dot = codec.readDot(input);
  const value = input.u8() === 0 ? undefined : Buffer.from(input.rest());
  return { db, sequence, conflict: { key, dot, value } };
}
