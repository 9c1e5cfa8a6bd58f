import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import type { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import type { Disk } from '../../lib/ports/disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';

/**
 * Stores the last flush of a keyspace. It is written together with the removal of the records.
 *
 *     key    table u8 · db u8
 *     value  the flush's dot
 */
export function writeFlush(disk: Disk, codec: RecordCodec, db: number, { actor, stamp }: Dot): void {
  const out = new ByteWriter(256);
  codec.writeDot(out, actor, stamp);
  disk.put(Uint8Array.of(DiskTable.flush, db), out.view());
}

/** @throws MalformedMessageError */
export function readFlush(
  codec: RecordCodec,
  key: Uint8Array,
  value: Buffer,
): { readonly db: number; readonly flush: Dot } {
  return { db: key[1]!, flush: codec.readDot(readerOf(value)) };
}
