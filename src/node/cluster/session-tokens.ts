import { ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { type HashKey, halfSipHash } from '../../lib/half-sip-hash.ts';
import { timingSafeEqual } from '../../lib/sha.ts';

export interface Token {
  /** The ring epoch in which the issuing node determined what all owners of a key hold. */
  readonly epoch: number;
  /** Each database's encoded state, by number. */
  readonly parts: ReadonlyMap<number, Uint8Array>;
}

/** The token format version. Nodes reject any other. */
const FORMAT = 1;
const MAC_BYTES = 8;

/**
 * Encodes and decodes the tokens of `COTERIE SESSION`. In base64url: the format (u8); the epoch (u32); for each
 * database its number (u8), a length (u16) and its engine's state; and a MAC over all of that.
 *
 * The MAC is a 64-bit keyed hash. Its key is derived from the cluster's hash key, which only members know, so forged
 * tokens and tokens of other clusters are rejected. A token is not a secret, and never expires.
 */
export class SessionTokens {
  readonly #keys: readonly [HashKey, HashKey];

  /** @param hashKey the cluster's hash key. Separate keys are derived, because clients can see hashes of keys. */
  constructor([low, high]: HashKey) {
    this.#keys = [
      [low ^ 0x73657373, high ^ 0x696f6e31],
      [low ^ 0x73657373, high ^ 0x696f6e32],
    ];
  }

  encode({ epoch, parts }: Token): string {
    const out = new ByteWriter(256);
    out.u8(FORMAT);
    out.u32(epoch);
    for (const [db, part] of parts) {
      out.u8(db);
      out.u16(part.length);
      out.raw(part);
    }
    const mac = this.#macOf(out.view());
    out.raw(mac);
    return out.view().toString('base64url');
  }

  /** @returns undefined unless a node of this cluster issued the token. */
  decode(token: string): Decoded | undefined {
    const bytes = Buffer.from(token, 'base64url');
    // Node.js ignores characters that are not base64url.
    if (bytes.length <= MAC_BYTES || bytes.toString('base64url') !== token) return undefined;
    const signed = bytes.subarray(0, -MAC_BYTES);
    if (!timingSafeEqual(this.#macOf(signed), bytes.subarray(-MAC_BYTES))) return undefined;
    return tokenIn(signed);
  }

  #macOf(bytes: Uint8Array): Uint8Array {
    const mac = Buffer.alloc(MAC_BYTES);
    for (const [i, key] of this.#keys.entries()) mac.writeUInt32BE(halfSipHash(bytes, key), i * 4);
    return mac;
  }
}

interface Decoded extends Token {
  readonly parts: ReadonlyMap<number, Buffer>;
}

function tokenIn(bytes: Buffer): Decoded | undefined {
  const input = new ByteReader();
  input.open(bytes);
  const parts = new Map<number, Buffer>();
  try {
    if (input.u8() !== FORMAT) return undefined;
    const epoch = input.u32();
    while (input.remaining > 0) parts.set(input.u8(), input.raw(input.u16()));
    return { epoch, parts };
  } catch (error) {
    if (error instanceof MalformedMessageError) return undefined;
    throw error;
  }
}
