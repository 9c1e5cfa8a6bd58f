/** The multiplier of the hash. */
const HIGH = 0xc6a4a793;
const LOW = 0x5bd1e995;

export interface Words {
  readonly high: number;
  readonly low: number;
}

/** A 64-bit integer in two words, which is much faster than a BigInt. */
class Integer64 {
  high = 0;
  low = 0;

  set(high: number, low: number): this {
    this.high = high;
    this.low = low;
    return this;
  }

  xor({ high, low }: Integer64): this {
    return this.set(this.high ^ high, this.low ^ low);
  }

  /** Multiplies by the hash's multiplier, modulo 2^64. */
  multiply(): this {
    const { high, low } = this;
    // The upper word of low × LOW, from products of 16 bits.
    const [a, b, c, d] = [low >>> 16, low & 0xffff, LOW >>> 16, LOW & 0xffff];
    const carry = a * c + Math.floor((a * d + b * c + Math.floor((b * d) / 65_536)) / 65_536);
    return this.set((Math.imul(high, LOW) + Math.imul(low, HIGH) + carry) | 0, Math.imul(low, LOW));
  }

  /** x ^ (x >> 47) */
  fold(): this {
    this.low ^= this.high >>> 15;
    return this;
  }
}

/**
 * MurmurHash2 with 64 bits (variant A, by Austin Appleby, https://github.com/aappleby/smhasher).
 *
 * @returns two unsigned words.
 */
export function murmurHash64(bytes: Uint8Array, seedLow: number, seedHigh = 0): Words {
  const { length } = bytes;
  const hash = new Integer64().set(0, length).multiply();
  hash.low ^= seedLow;
  hash.high ^= seedHigh;
  const block = new Integer64();
  const end = length - (length % 8);
  for (let at = 0; at < end; at += 8) {
    block
      .set(wordAt(bytes, at + 4), wordAt(bytes, at))
      .multiply()
      .fold()
      .multiply();
    hash.xor(block).multiply();
  }
  if (end < length) hash.xor(block.set(wordAt(bytes, end + 4), wordAt(bytes, end))).multiply();
  const { high, low } = hash.fold().multiply().fold();
  return { high: high >>> 0, low: low >>> 0 };
}

/** Reads a little-endian word. Bytes past the end are 0. */
function wordAt(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
}
