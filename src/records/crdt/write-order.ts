/**
 * The index of a large collection orders its fields by writer, and those of one writer by timestamp. An expiry or a
 * deletion then takes a prefix of each writer's fields, so a few binary searches count and find those that are left.
 *
 *     n1: 3 5 8 │ 9        n2: 4 6 │        a deletion of n1's writes up to 8, and of n2's up to 6
 *
 * The index is a sorted map from `actor u32 · kind u8 · timestamp f64 · hash of the record u32` to the field's name.
 */
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { bisect } from '../../lib/bisect.ts';
import { CRDT_TYPES, type CrdtType } from '../../storage/records/value-type.ts';
import type { SortedMap, Span } from '../../types/collections/interfaces.ts';

/** The last write of a live record. Writes count as those of one writer only if they agree in all but the timestamp. */
export interface Write extends Dot {
  /** Undefined for a register. */
  readonly type: CrdtType | undefined;
  readonly isIncremented: boolean;
}

/** Consecutive fields of one writer, and the last of their writes. */
export interface WriteSpan extends Span {
  readonly last: Write;
}

/** For each writer, the fields before some timestamp and the others. No span is empty. */
export interface Split {
  readonly before: readonly WriteSpan[];
  readonly after: readonly WriteSpan[];
}

/** Bounds all writes that a replica has of a collection: those of the last writer by this dot, and any others. */
export interface LatestWrites extends Dot {
  readonly othersStamp: Stamp;
}

export function withWrite(latest: LatestWrites, { actor, stamp }: Dot): LatestWrites {
  if (stamp > latest.stamp)
    return { actor, stamp, othersStamp: actor === latest.actor ? latest.othersStamp : latest.stamp };
  return actor === latest.actor || stamp <= latest.othersStamp ? latest : { ...latest, othersStamp: stamp };
}

const [KIND_AT, STAMP_AT, HASH_AT, KEY_BYTES] = [4, 5, 13, 17];

export function orderKeyOf({ actor, type, isIncremented, stamp }: Write, hash: number): Buffer {
  const key = Buffer.allocUnsafe(KEY_BYTES);
  key.writeUInt32BE(actor);
  key[KIND_AT] = 2 * (type === undefined ? CRDT_TYPES.length : CRDT_TYPES.indexOf(type)) + (isIncremented ? 1 : 0);
  key.writeDoubleBE(stamp, STAMP_AT);
  key.writeUInt32BE(hash >>> 0, HASH_AT);
  return key;
}

/** @param isBefore must hold for a prefix of each writer's writes. Registers are left out. */
export function splitWrites(index: SortedMap, isBefore: (write: Write) => boolean): Split {
  const [before, after]: [WriteSpan[], WriteSpan[]] = [[], []];
  for (let from = 0, to = 0; from < index.size; from = to) {
    const first = writeAt(index, from);
    to = index.countBefore(orderKeyOf({ ...first, stamp: Number.POSITIVE_INFINITY }, 0));
    if (first.type === undefined) continue;
    const last = writeAt(index, to - 1);
    const middle = isBefore(last) ? to : from + bisect(to - from, i => !isBefore(writeAt(index, from + i)));
    if (middle > from) before.push({ from, to: middle, last: writeAt(index, middle - 1) });
    if (middle < to) after.push({ from: middle, to, last });
  }
  return { before, after };
}

export function sizeOfSpans(spans: readonly Span[]): number {
  return spans.reduce((sum, { from, to }) => sum + to - from, 0);
}

function writeAt(index: SortedMap, position: number): Write {
  let write: Write | undefined;
  index.visit(position, 1, key => {
    const kind = key[KIND_AT]!;
    const [actor, stamp] = [key.readUInt32BE(), key.readDoubleBE(STAMP_AT)];
    write = { actor, stamp, type: CRDT_TYPES[kind >> 1], isIncremented: (kind & 1) === 1 };
  });
  return write!;
}
