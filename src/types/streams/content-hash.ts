import { xxh3 } from '@node-rs/xxhash';
import type { Steps } from '../../lib/steps.ts';

/**
 * The message ID of `IDMPAUTO`: 16 bytes that do not depend on the order of the fields. It equals Redis's, because RDB
 * files contain it.
 *
 * @param parts alternating fields and values.
 */
export function* contentHash(parts: readonly Uint8Array[]): Steps<Buffer> {
  const fieldLength = Buffer.alloc(8);
  let [lowSum, highSum, parity] = [0n, 0n, 0n];
  for (let i = 0; i + 1 < parts.length; i += 2) {
    fieldLength.writeUInt32LE(parts[i]!.length);
    const hash = xxh3.xxh128(Buffer.concat([parts[i]!, fieldLength, parts[i + 1]!]));
    lowSum += low(hash);
    highSum += hash >> 64n;
    parity ^= hash;
    yield;
  }
  const bytes = Buffer.alloc(16);
  bytes.writeBigUInt64LE(low(lowSum) ^ rotateLeft(parity >> 64n));
  bytes.writeBigUInt64LE(low(highSum) ^ rotateLeft(low(parity)), 8);
  return bytes;
}

function low(value: bigint): bigint {
  return BigInt.asUintN(64, value);
}

function rotateLeft(word: bigint): bigint {
  return low(word << 1n) | (word >> 63n);
}
