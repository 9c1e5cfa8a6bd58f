import { sum } from '../../lib/sum.ts';
import { MAX_STRING_BYTES } from '../../protocol/redis/key-limits.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';

/** One fixed-size filter. */
export interface Layer {
  readonly bytes: number;
  readonly capacity: number;
  readonly errorRate: number;
  readonly bitsPerItem: number;
  readonly hashes: number;
  /** If not 0, only 2 ** log2Bits bits are used. Only in filters from early versions of RedisBloom. */
  readonly log2Bits: number;
  items: number;
}

/** Everything about a filter but its bits. */
export interface Header {
  readonly flags: number;
  /** Each layer has this many times the capacity of the one before. */
  readonly expansion: number;
  readonly layers: Layer[];
}

const EXACT_SIZE = 1;
const HASH_64 = 4;
const NON_SCALING = 8;

export const MAX_EXPANSION = 32_768;
/** The error rate halves with each layer, and this exceeds what the smallest double needs of both. */
const MAX_LAYERS_AND_HASHES = 1_100;

export const BAD_DATA = 'ERR received bad data';
/** A shard runs no other command while it allocates a layer. Only an imported filter can have a larger one. */
const MAX_NEW_LAYER_BYTES = 128 << 20;

export const TOO_LARGE = `ERR a Bloom filter has at most ${MAX_STRING_BYTES} bytes`;

/** @param expansion 0 for a filter that does not scale. @throws CommandError if it is too large. */
export function newHeader(capacity: number, errorRate: number, expansion: number): Header {
  // The rates of all layers add up to `errorRate`.
  const layer = newLayer(capacity, expansion === 0 ? errorRate : errorRate / 2);
  if (layer.capacity < capacity)
    throw new CommandError(`ERR at this error rate the initial capacity is at most ${layer.capacity}`);
  return checked({ flags: EXACT_SIZE | HASH_64 | (expansion === 0 ? NON_SCALING : 0), expansion, layers: [layer] });
}

/** @throws CommandError if the filter cannot grow. */
export function withNextLayer(header: Header): Header {
  if (!isScaling(header)) throw new CommandError('ERR non scaling filter is full');
  const { capacity, errorRate } = header.layers.at(-1)!;
  return checked({ ...header, layers: [...header.layers, newLayer(capacity * header.expansion, errorRate / 2)] });
}

/** The layer has less than the wanted capacity if that would exceed `MAX_NEW_LAYER_BYTES`. */
function newLayer(wantedCapacity: number, errorRate: number): Layer {
  if (errorRate === 0) throw new CommandError('ERR problem inserting into filter');
  const bitsPerItem = -logarithm(errorRate) / LN2_SQUARED;
  const capacity = Math.min(wantedCapacity, Math.floor((8 * MAX_NEW_LAYER_BYTES) / bitsPerItem));
  const bytes = 8 * Math.max(1, Math.ceil(Math.floor(capacity * bitsPerItem) / 64));
  return { bytes, capacity, errorRate, bitsPerItem, hashes: Math.ceil(LN2 * bitsPerItem), log2Bits: 0, items: 0 };
}

/** Rounded as in Redis, which loads a filter only if it derives the same number of hashes. */
const LN2 = Number(Math.LN2.toFixed(15));
const LN2_SQUARED = 0.480453013918201;

/** The natural logarithm of a number in (0, 1), by the series of artanh. `Math.log` may differ between machines. */
function logarithm(value: number): number {
  let exponent = 0;
  let mantissa = value;
  for (; mantissa < Math.SQRT1_2; exponent--) mantissa *= 2;
  const z = (mantissa - 1) / (mantissa + 1);
  let series = 0;
  for (let k = 25; k > 0; k -= 2) series = series * z * z + 1 / k;
  return exponent * Math.LN2 + 2 * z * series;
}

export function isScaling({ flags }: Header): boolean {
  return (flags & NON_SCALING) === 0;
}

export function totalOf({ layers }: Header, field: 'bytes' | 'capacity' | 'items'): number {
  return sum(layers.map(layer => layer[field]));
}

/** @throws CommandError unless a filter with this header can be used. */
export function checked(header: Header): Header {
  const { flags, expansion, layers } = header;
  if (totalOf(header, 'bytes') > MAX_STRING_BYTES) throw new CommandError(TOO_LARGE);
  const isValid =
    flags < 2 * NON_SCALING &&
    isWithin(expansion, isScaling(header) ? 1 : 0, MAX_EXPANSION) &&
    isWithin(layers.length, 1, MAX_LAYERS_AND_HASHES) &&
    layers.every(isValidLayer);
  if (!isValid) throw new CommandError(BAD_DATA);
  if ((flags & HASH_64) === 0) throw new CommandError('ERR Bloom filters with 32-bit hashes are not supported');
  return header;
}

function isValidLayer({ bytes, capacity, errorRate, bitsPerItem, hashes, log2Bits, items }: Layer): boolean {
  return (
    2 ** log2Bits <= 8 * bytes &&
    isWithin(capacity, 1, 2 ** 40) &&
    items <= capacity &&
    errorRate > 0 &&
    errorRate < 1 &&
    isWithin(hashes, 1, MAX_LAYERS_AND_HASHES) &&
    hashes === Math.ceil(LN2 * bitsPerItem)
  );
}

function isWithin(value: number, min: number, max: number): boolean {
  return value >= min && value <= max;
}

/*
 * The encoding is that of the first chunk of Redis's `BF.SCANDUMP`, in little-endian:
 *
 *     header   items u64 · layers u32 · flags u32 · expansion u32 · each layer
 *     layer    bytes u64 · bits u64 · items u64 · error rate f64 · bits per item f64 · hashes u32 · capacity u64 · log2Bits u8
 */
const LAYERS_AT = 20;
const LAYER_BYTES = 53;

export function encodeHeader(header: Header): Buffer {
  const out = Buffer.allocUnsafe(LAYERS_AT + LAYER_BYTES * header.layers.length);
  const u64 = (value: number, at: number): number =>
    out.writeUInt32LE(Math.floor(value / 2 ** 32), out.writeUInt32LE(value >>> 0, at));
  let at = u64(totalOf(header, 'items'), 0);
  for (const word of [header.layers.length, header.flags, header.expansion]) at = out.writeUInt32LE(word, at);
  for (const { bytes, items, errorRate, bitsPerItem, hashes, capacity, log2Bits } of header.layers) {
    for (const count of [bytes, 8 * bytes, items]) at = u64(count, at);
    for (const double of [errorRate, bitsPerItem]) at = out.writeDoubleLE(double, at);
    at = out.writeUInt32LE(hashes, at);
    at = u64(capacity, at);
    at = out.writeUInt8(log2Bits, at);
  }
  return out;
}

/** Decodes a header from a client or a backup. @throws CommandError */
export function parseHeader(bytes: Buffer): Header {
  const header = checked(decodeHeader(bytes));
  // The total of the items and the numbers of bits are redundant.
  if (!encodeHeader(header).equals(bytes)) throw new CommandError(BAD_DATA);
  return header;
}

/** @throws CommandError if the length is wrong. */
export function decodeHeader(bytes: Buffer): Header {
  const count = bytes.length < LAYERS_AT ? 0 : bytes.readUInt32LE(8);
  if (count > MAX_LAYERS_AND_HASHES || bytes.length !== LAYERS_AT + LAYER_BYTES * count)
    throw new CommandError(BAD_DATA);
  const u64 = (at: number): number => bytes.readUInt32LE(at) + 2 ** 32 * bytes.readUInt32LE(at + 4);
  const layers: Layer[] = [];
  for (let at = LAYERS_AT; at < bytes.length; at += LAYER_BYTES)
    layers.push({
      bytes: u64(at),
      capacity: u64(at + 44),
      errorRate: bytes.readDoubleLE(at + 24),
      bitsPerItem: bytes.readDoubleLE(at + 32),
      hashes: bytes.readUInt32LE(at + 40),
      log2Bits: bytes[at + 52]!,
      items: u64(at + 16),
    });
  return { flags: bytes.readUInt32LE(12), expansion: bytes.readUInt32LE(16), layers };
}
