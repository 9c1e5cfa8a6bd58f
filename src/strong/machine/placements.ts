import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import { DEFAULT_DATABASES, MAX_DB } from '../../protocol/redis/databases.ts';
import { INTERNAL_INDEX, type Placement, storedIndexOf } from '../../types/dataset/databases.ts';

/** What a snapshot or a disk holds before log version 3. */
export const ONLY_FIRST_DATABASE: readonly Placement[] = [{ dbIndex: 0, homeIndex: 0, swappedAt: 0 }];

/** The number of datasets, then for each: the index of its database · its home index · the version of its last swap f64. */
export function writePlacements(out: ByteWriter, placements: readonly Placement[]): void {
  writePosition(out, placements.length);
  for (const { dbIndex, homeIndex, swappedAt } of placements) {
    writeDbIndex(out, dbIndex);
    writeDbIndex(out, homeIndex);
    out.f64(swappedAt);
  }
}

/** @throws MalformedMessageError */
export function readPlacements(input: ByteReader): readonly Placement[] {
  return Array.from({ length: readPosition(input) }, () => ({
    dbIndex: readDbIndex(input),
    homeIndex: readDbIndex(input),
    swappedAt: input.f64(),
  }));
}

export function writeDbIndex(out: ByteWriter, dbIndex: number): void {
  writePosition(out, storedIndexOf(dbIndex));
}

/** @throws MalformedMessageError */
export function readDbIndex(input: ByteReader): number {
  const stored = readPosition(input);
  if (stored < DEFAULT_DATABASES) return stored;
  if (stored - 1 > MAX_DB) throw new MalformedMessageError(`A keyspace has no database with the index ${stored - 1}`);
  return stored === DEFAULT_DATABASES ? INTERNAL_INDEX : stored - 1;
}

const ESCAPE = 0xff;

/** Writes a dataset's position, or a number of datasets: one byte, or from 255 on the byte 255 and the remainder. */
export function writePosition(out: ByteWriter, position: number): void {
  out.u8(Math.min(position, ESCAPE));
  if (position >= ESCAPE) out.u8(position - ESCAPE);
}

/** @throws MalformedMessageError */
export function readPosition(input: ByteReader): number {
  const first = input.u8();
  return first < ESCAPE ? first : ESCAPE + input.u8();
}
