import type { ModuleField } from '../../protocol/rdb/module-values.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { BLOOM_TYPE_NAME, CHUNK_BYTES, DUMP_BYTES } from '../../types/bloom/bloom-filter.ts';
import {
  BAD_DATA,
  checked,
  decodeHeader,
  encodeHeader,
  type Header,
  type Layer,
  parseHeader,
  totalOf,
} from '../../types/bloom/header.ts';
import { VALUE_UNITS } from '../../types/dataset/meter.ts';
import type { ModuleType } from '../core/module-type.ts';
import { ADD_EXISTS_COMMANDS } from './add-exists.ts';
import { HEADER_CURSOR, INFO_SCANDUMP_COMMANDS } from './info-scandump.ts';

/*
 * In an RDB file:
 *
 *     filter   items · layers · flags · expansion · each layer
 *     layer    capacity · error rate · hashes · bits per item · number of bits · log2Bits · the bits · items
 */
const FILTER_FIELDS = 4;
const LAYER_FIELDS = 8;

export const BLOOM_TYPE: ModuleType = {
  name: BLOOM_TYPE_NAME,
  module: 'bf',
  commands: [...ADD_EXISTS_COMMANDS, ...INFO_SCANDUMP_COMMANDS],
  rdbVersions: [4],

  *fromRdb(fields, _version, meter) {
    const [, layerCount, flags, expansion] = fields;
    if (fields.length !== FILTER_FIELDS + LAYER_FIELDS * integer(layerCount)) malformed();
    const layers: Layer[] = [];
    const bitmaps: Buffer[] = [];
    for (let at = FILTER_FIELDS; at < fields.length; at += LAYER_FIELDS) {
      const [capacity, errorRate, hashes, bitsPerItem, bits, log2Bits, bitmap, items] = fields.slice(
        at,
        at + LAYER_FIELDS,
      );
      if (typeof errorRate !== 'number' || typeof bitsPerItem !== 'number') malformed();
      if (typeof bitmap !== 'object' || integer(bits) !== 8 * bitmap.length) malformed();
      bitmaps.push(bitmap);
      layers.push({
        bytes: bitmap.length,
        capacity: integer(capacity),
        errorRate,
        bitsPerItem,
        hashes: integer(hashes),
        log2Bits: integer(log2Bits),
        items: integer(items),
      });
      if (meter.spendLinear(VALUE_UNITS)) yield;
    }
    return chunksOf(checked({ flags: integer(flags), expansion: integer(expansion), layers }), bitmaps);
  },

  *toRdb(readChunks) {
    const chunks = readChunks()[Symbol.iterator]();
    const header = decodeHeader(chunks.next().value);
    yield* [totalOf(header, 'items'), header.layers.length, header.flags, header.expansion].map(BigInt);
    for (const { capacity, errorRate, hashes, bitsPerItem, bytes, log2Bits, items } of header.layers) {
      yield* [BigInt(capacity), errorRate, BigInt(hashes), bitsPerItem, BigInt(8 * bytes), BigInt(log2Bits)];
      yield { stringBytes: bytes };
      yield* take(chunks, bytes);
      yield BigInt(items);
    }
  },

  *toCommands(all) {
    const chunks = all[Symbol.iterator]();
    const header = parseHeader(chunks.next().value);
    let cursor = HEADER_CURSOR;
    yield ['BF.LOADCHUNK', String(cursor), encodeHeader(header)];
    for (const { bytes } of header.layers)
      for (let left = bytes; left > 0; left -= DUMP_BYTES) {
        const data = Buffer.concat([...take(chunks, Math.min(left, DUMP_BYTES))]);
        cursor += data.length;
        yield ['BF.LOADCHUNK', String(cursor), data];
      }
  },
};

function* chunksOf(header: Header, bitmaps: readonly Buffer[]): Generator<Buffer> {
  yield encodeHeader(header);
  for (const bitmap of bitmaps)
    for (let at = 0; at < bitmap.length; at += CHUNK_BYTES) yield bitmap.subarray(at, at + CHUNK_BYTES);
}

/** The next chunks, which must have exactly this many bytes. */
function* take(chunks: Iterator<Buffer>, bytes: number): Generator<Buffer> {
  for (let left = bytes; left > 0; left -= CHUNK_BYTES) {
    const next = chunks.next();
    if (next.done || next.value.length !== Math.min(left, CHUNK_BYTES)) throw new CommandError(BAD_DATA);
    yield next.value;
  }
}

function integer(field: ModuleField | undefined): number {
  return typeof field === 'bigint' ? Number(field) : malformed();
}

function malformed(): never {
  throw new RdbFormatError('a Bloom filter has unexpected fields');
}
