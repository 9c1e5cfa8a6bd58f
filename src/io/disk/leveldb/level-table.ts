import { basename } from 'node:path';
import { crc32 } from 'node:zlib';
import { readInto, requireFile } from '../blocking-files.ts';
import { crc32c, maskCrc } from '../crc32c.ts';
import { StoreError } from '../disk-failure.ts';
import { type LevelKey, type LevelTable, parseKey, VarintReader } from './level-manifest.ts';
import { decompressSnappy } from './snappy.ts';

/**
 * LevelDB's format of tables (its doc/table_format.md): data blocks, filters, the index, which lists the data blocks,
 * and a footer. Each block is followed by its type of compression (1 byte) and the masked CRC-32C of both (4). Coterie
 * wrote plain blocks, but a tool that has opened the store may have compressed some.
 */
const TRAILER_BYTES = 5;
const SNAPPY = 1;
const FOOTER_BYTES = 48;
const VALUE_CRC_BYTES = 4;

/** A version of a key. */
export interface LevelEntry extends LevelKey {
  /** The value, followed by the CRC-32 of key and value. */
  readonly stored: Buffer;
}

/** Undefined if the entry is damaged. */
export function checkedValue({ key, stored }: LevelEntry): Buffer | undefined {
  if (stored.length < VALUE_CRC_BYTES) return undefined;
  const value = stored.subarray(0, -VALUE_CRC_BYTES);
  return crc32(value, crc32(key)) === stored.readUInt32LE(value.length) ? value : undefined;
}

/**
 * Yields a table's entries in order, except that a damaged key may be too small.
 *
 * @param onDamage called for the first damaged block. `DamageMarkers` compares the text with that of earlier releases.
 * @throws StoreError, or the system error.
 */
export function* entriesOfTable(table: LevelTable, onDamage: (text: string) => void): Generator<LevelEntry> {
  const { path, bytes } = table;
  const describe = (fault: string): string => `${basename(path)} is damaged: ${fault}`;
  if (requireFile(path) !== bytes) throw new StoreError('corrupt', describe('its length is wrong'));
  const footer = new VarintReader(readInto(Buffer.alloc(FOOTER_BYTES), path, bytes - FOOTER_BYTES));
  // The handle of the filters comes first.
  footer.number();
  footer.number();
  const index = readBlock(table, footer);
  if (!index.isIntact) throw new StoreError('corrupt', describe('its index is damaged'));
  let isReported = false;
  for (const { key: upperBound, stored: handle } of index.entries) {
    const { offset, entries, isIntact } = readBlock(table, new VarintReader(handle));
    if (!isIntact && !isReported) onDamage(describe(`its block at ${offset} is damaged`));
    isReported ||= !isIntact;
    yield* isIntact ? entries : salvage(entries, upperBound);
  }
}

interface Block {
  readonly offset: number;
  readonly entries: readonly LevelEntry[];
  readonly isIntact: boolean;
}

function readBlock({ path, bytes }: LevelTable, handle: VarintReader): Block {
  const [offset, size] = [handle.number(), handle.number()];
  if (offset + size > bytes) return { offset, entries: [], isIntact: false };
  const block = readInto(Buffer.allocUnsafe(size + TRAILER_BYTES), path, offset);
  const isIntact = maskCrc(crc32c(block, 0, size + 1)) === block.readUInt32LE(size + 1);
  const content = block[size] === SNAPPY ? decompressSnappy(block.subarray(0, size)) : block.subarray(0, size);
  if (content === undefined || content.length < 4) return { offset, entries: [], isIntact: false };
  return { offset, entries: parseBlock(content), isIntact };
}

/**
 * An entry is `length of the prefix shared with the previous key · length of the rest · length of the value · rest of
 * the key · value`. The restart points and their number follow the entries.
 */
function parseBlock(block: Buffer): LevelEntry[] {
  const restarts = block.readUInt32LE(block.length - 4);
  const input = new VarintReader(block.subarray(0, Math.max(0, block.length - 4 * (1 + restarts))));
  const entries: LevelEntry[] = [];
  for (let previous: Buffer = Buffer.alloc(0); input.hasMore;) {
    const [shared, unshared, valueBytes] = [input.number(), input.number(), input.number()];
    previous = Buffer.concat([previous.subarray(0, shared), input.bytes(unshared)]);
    const [parsed, stored] = [parseKey(previous), input.bytes(valueBytes)];
    if (parsed === undefined || !input.isValid) break;
    entries.push({ key: parsed.key, sequence: parsed.sequence, isDeletion: parsed.isDeletion, stored });
  }
  return entries;
}

/** Drops the entries of a damaged block whose keys are too great for their place. */
function salvage(entries: readonly LevelEntry[], upperBound: Buffer): LevelEntry[] {
  const kept: LevelEntry[] = [];
  for (const entry of entries.toReversed())
    if (checkedValue(entry) !== undefined || entry.key.compare(kept.at(-1)?.key ?? upperBound) <= 0) kept.push(entry);
  return kept.reverse();
}
