import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { requireFile } from '../blocking-files.ts';
import { StoreError } from '../disk-failure.ts';
import { readLog } from './level-log.ts';

/** LevelDB's internal key. */
export interface LevelKey {
  readonly key: Buffer;
  readonly sequence: number;
  readonly isDeletion: boolean;
}

export interface LevelTable {
  readonly path: string;
  readonly bytes: number;
  readonly level: number;
  readonly smallest: LevelKey;
  readonly largest: Buffer;
}

/** The files of a LevelDB according to its manifest. Any others are unfinished or obsolete. */
export interface LevelVersion {
  /** By their numbers. */
  readonly tables: Map<number, LevelTable>;
  /** The number of the first log that is not in tables yet; 0 in a store whose first opening was interrupted. */
  firstLog: number;
}

/** The fields of a version edit (LevelDB's `version_edit.cc`). */
export const FIELD = {
  comparator: 1,
  logNumber: 2,
  nextFile: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedFile: 6,
  newFile: 7,
  previousLog: 9,
} as const;

/** @param current the file that names the manifest. @throws StoreError, or the system error. */
export function versionOf(directory: string, current: string): LevelVersion {
  const [, name] = /^(MANIFEST-\d+)\n$/.exec(readFileSync(join(directory, current), 'latin1')) ?? [];
  if (name === undefined) throw new StoreError('corrupt', `its file ${current} is damaged`);
  requireFile(join(directory, name));
  const version: LevelVersion = { tables: new Map(), firstLog: -1 };
  let isReadable = true;
  const { end } = readLog(join(directory, name), {
    mayBegin: () => true,
    take: record => {
      isReadable &&= applyEdit(new VarintReader(record), version, directory);
    },
  });
  if (!isReadable || end === 'broken' || version.firstLog < 0)
    throw new StoreError('corrupt', 'its manifest is damaged');
  return version;
}

/** @returns whether the edit is valid. */
function applyEdit(input: VarintReader, version: LevelVersion, directory: string): boolean {
  while (input.hasMore) {
    switch (input.number()) {
      case FIELD.comparator:
        input.bytes();
        break;
      case FIELD.logNumber:
        version.firstLog = input.number();
        break;
      case FIELD.nextFile:
      case FIELD.lastSequence:
      case FIELD.previousLog:
        input.number();
        break;
      case FIELD.compactPointer:
        input.number();
        input.bytes();
        break;
      case FIELD.deletedFile:
        input.number();
        version.tables.delete(input.number());
        break;
      case FIELD.newFile: {
        const [level, number, bytes] = [input.number(), input.number(), input.number()];
        const [smallest, largest] = [parseKey(input.bytes()), parseKey(input.bytes())?.key];
        if (smallest === undefined || largest === undefined) return false;
        version.tables.set(number, { path: join(directory, fileName(number, 'ldb')), bytes, level, smallest, largest });
        break;
      }
      default:
        return false;
    }
  }
  return input.isValid;
}

export function fileName(number: number, kind: 'log' | 'ldb'): string {
  return `${String(number).padStart(6, '0')}.${kind}`;
}

/** The key is followed by its type (1 byte) and its sequence number (7), which no store lives long enough to fill. */
export function parseKey(bytes: Buffer): LevelKey | undefined {
  const end = bytes.length - 8;
  if (end < 0) return undefined;
  return { key: bytes.subarray(0, end), sequence: bytes.readUIntLE(end + 1, 6), isDeletion: bytes[end] === 0 };
}

/** By key, and then from new to old. */
export function compareKeys(a: LevelKey, b: LevelKey): number {
  return Buffer.compare(a.key, b.key) || b.sequence - a.sequence;
}

/** Reads LevelDB's varints (seven bits a byte) and length-prefixed bytes. Past the end it reads zeros. */
export class VarintReader {
  readonly #bytes: Buffer;
  #at: number;

  constructor(bytes: Buffer, at = 0) {
    this.#bytes = bytes;
    this.#at = at;
  }

  get hasMore(): boolean {
    return this.#at < this.#bytes.length;
  }

  /** Whether nothing was read past the end. */
  get isValid(): boolean {
    return this.#at <= this.#bytes.length;
  }

  number(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.#bytes[this.#at++] ?? 0;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  }

  bytes(length = this.number()): Buffer {
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}
