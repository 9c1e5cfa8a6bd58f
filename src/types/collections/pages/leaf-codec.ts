import { type ByteReader, MalformedMessageError } from '../../../lib/byte-reader.ts';
import type { ByteWriter } from '../../../lib/byte-writer.ts';
import { HAS_LARGE_KEY, LENGTH_MASK, SIZE_MASK } from '../btree/entry.ts';
import { LAYOUTS, type Layout } from '../btree/layout.ts';
import { HEADER_BYTES, type Leaf } from '../btree/leaf.ts';

/*
 * The encoding of a leaf on disk and in snapshots. All integers are big-endian.
 *
 *     leaf      id of the layout u8 · next leaf u32 · number of elements u16 · bytes of all entries u16 · elements
 *     element   size and flags of the entry as a varint · words of the slot u32 · entry
 *
 * Words that can be derived from the key are omitted, unless the key is in an overflow page, which may be read later.
 */

/** The index of the first word of a slot that is encoded. */
export function firstWord(layout: Layout, size: number): number {
  return (size & HAS_LARGE_KEY) === 0 ? layout.keyWords : 0;
}

export function writeLeaf(leaf: Leaf, out: ByteWriter, isHeaderEnough = false): void {
  const { layout, size: count, bytes } = leaf;
  out.u8(layout.id);
  out.u32(leaf.next);
  out.u16(count);
  out.u16(leaf.entryBytes);
  if (isHeaderEnough) return;
  for (let slot = 0; slot < count; slot++) {
    const size = leaf.entryWordAt(slot) & SIZE_MASK;
    out.varint(size);
    for (let i = firstWord(layout, size); i < layout.words; i++) out.u32(leaf.wordAt(slot, i));
    const from = leaf.entryOffsetAt(slot);
    out.raw(bytes, from, from + (size & LENGTH_MASK));
  }
}

export interface LeafHeader {
  readonly layout: Layout;
  readonly next: number;
  readonly size: number;
  readonly entryBytes: number;
  /** The block size that the decoded leaf needs. */
  readonly blockBytes: number;
}

export function readLeafHeader(reader: ByteReader): LeafHeader {
  const id = reader.u8();
  const layout = LAYOUTS[id - 1];
  if (layout === undefined) throw new MalformedMessageError(`Cannot read a page: ${id} is no layout of a leaf`);
  const next = reader.u32();
  const size = reader.u16();
  const entryBytes = reader.u16();
  return { layout, next, size, entryBytes, blockBytes: HEADER_BYTES + 4 * (layout.words + 1) * size + entryBytes };
}

/**
 * Decodes the elements into an empty leaf whose block has `blockBytes`.
 *
 * @param keyWord derives an omitted word from the key.
 */
export function readElements(
  reader: ByteReader,
  { layout, size: count, entryBytes }: LeafHeader,
  leaf: Leaf,
  keyWord: (key: Uint8Array, index: number) => number,
): void {
  let left = entryBytes;
  for (let slot = 0; slot < count; slot++) {
    const size = readSize(reader);
    const length = size & LENGTH_MASK;
    left -= length;
    if (left < 0) throw new MalformedMessageError('Cannot read a leaf: its entries are longer than it says');
    const to = leaf.insert(slot, size);
    const first = firstWord(layout, size);
    for (let i = first; i < layout.words; i++) leaf.setWord(slot, i, reader.u32());
    reader.copy(length, leaf.bytes, to);
    for (let i = 0; i < first; i++) leaf.setWord(slot, i, keyWord(leaf.keyAt(slot), i));
  }
  if (left !== 0 || reader.remaining !== 0) throw new MalformedMessageError('Cannot read a leaf: bytes are left over');
}

/** The size and flags of an entry. */
export function readSize(reader: ByteReader): number {
  let size = 0;
  for (let shift = 0; ; shift += 7) {
    const byte = reader.u8();
    size |= (byte & 0x7f) << shift;
    if (byte < 0x80) return size & SIZE_MASK;
    if (shift > 7) throw new MalformedMessageError('Cannot read a leaf: the size of an entry has too many bytes');
  }
}
