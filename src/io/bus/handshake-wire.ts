import { createHmac, timingSafeEqual } from 'node:crypto';
import { z } from 'zod';
import { decodePayload, encodePayload } from './payload.ts';

/** Each side sends these bytes first. Anything else is not a Coterie node. */
export const MAGIC = Buffer.from('COTERIE\n', 'latin1');

/** Limit on the bytes that one side sends during the handshake. */
export const MAX_HANDSHAKE_BYTES = 4_096;
export const NONCE_BYTES = 32;
const MAC_BYTES = 32;
const LENGTH_BYTES = 2;
const MAX_REASON_CHARS = 200;

/**
 * The label in a proof. It differs for each step and side, so a proof cannot be replayed in another step or by the
 * other side.
 */
export type ProofLabel = 'dialler proof' | 'acceptor identity' | 'dialler identity' | 'acceptor welcome';

const bytes = z.instanceof(Uint8Array);
const nonce = bytes.refine(value => value.length === NONCE_BYTES);
const mac = bytes.refine(value => value.length === MAC_BYTES);
const version = z.int().min(1).max(65_535);

/** The messages of the handshake. A later version may append fields to them. */
const Message = z.union([
  z
    .tuple([z.literal('hello'), version, version, z.array(z.string().max(64)).max(32), nonce])
    .rest(z.unknown())
    .transform(([kind, versionMin, versionMax, features, value]) => ({
      kind,
      versionMin,
      versionMax,
      features,
      nonce: value,
    })),
  z.tuple([z.literal('proof'), mac]).transform(([kind, value]) => ({ kind, mac: value })),
  z
    .tuple([z.literal('identity'), bytes, mac])
    .transform(([kind, value, proof]) => ({ kind, identity: Buffer.from(value), mac: proof })),
  z.tuple([z.literal('welcome'), mac]).transform(([kind, value]) => ({ kind, mac: value })),
  z.tuple([z.literal('refused'), z.string()]).transform(([kind, value]) => ({ kind, sentence: sanitise(value) })),
]);

export type HandshakeMessage = z.infer<typeof Message>;

/** A handshake frame: the payload's length as u16, then the payload. */
export function encodeHandshakeFrame(fields: readonly unknown[]): Buffer {
  const payload = encodePayload(fields);
  const frame = Buffer.alloc(LENGTH_BYTES + payload.length);
  frame.writeUInt16BE(payload.length, 0);
  payload.copy(frame, LENGTH_BYTES);
  return frame;
}

/** The rejection that an acceptor sends instead of its hello. */
export function encodeEarlyRefusal(reason: string): Buffer {
  return Buffer.concat([MAGIC, encodeHandshakeFrame(['refused', reason])]);
}

export type HandshakeInputResult =
  | { readonly kind: 'more' }
  | { readonly kind: 'nonsense' }
  /** `bytes` is the complete frame, with the magic if it is the first. */
  | { readonly kind: 'frame'; readonly bytes: Buffer; readonly message: HandshakeMessage };

/**
 * Splits one side's handshake bytes into frames. The sides alternate, so bytes after a frame are an error, as is
 * exceeding `MAX_HANDSHAKE_BYTES` in total.
 */
export class HandshakeInput {
  #pending: Buffer = Buffer.alloc(0);
  #prefix = MAGIC.length;
  #total = 0;

  push(chunk: Buffer): HandshakeInputResult {
    this.#total += chunk.length;
    if (this.#total > MAX_HANDSHAKE_BYTES) return { kind: 'nonsense' };
    const pending = this.#pending.length === 0 ? chunk : Buffer.concat([this.#pending, chunk]);
    this.#pending = pending;
    const magic = Math.min(this.#prefix, pending.length);
    if (!pending.subarray(0, magic).equals(MAGIC.subarray(0, magic))) return { kind: 'nonsense' };
    if (pending.length < this.#prefix + LENGTH_BYTES) return { kind: 'more' };
    const start = this.#prefix + LENGTH_BYTES;
    const end = start + pending.readUInt16BE(this.#prefix);
    if (end > MAX_HANDSHAKE_BYTES || pending.length > end) return { kind: 'nonsense' };
    if (pending.length < end) return { kind: 'more' };
    const parsed = Message.safeParse(decodePayload(pending.subarray(start, end)));
    if (!parsed.success) return { kind: 'nonsense' };
    this.#pending = Buffer.alloc(0);
    this.#prefix = 0;
    return { kind: 'frame', bytes: pending, message: parsed.data };
  }
}

/**
 * Everything that both sides have sent, in order. A proof is the HMAC-SHA-256, keyed with the cluster secret, of its
 * label, a zero byte, the transcript so far (both magics, both hellos with their nonces, …) and the identity that it
 * authenticates. So the next proof fails when a frame was changed, dropped, replayed from another exchange, or
 * reflected to its sender.
 */
export class Transcript {
  #secret: string;
  readonly #parts: Buffer[] = [];

  constructor(secret: string) {
    this.#secret = secret;
  }

  /** Keys the remaining proofs with another secret. */
  useSecret(secret: string): void {
    this.#secret = secret;
  }

  add(frame: Buffer): void {
    this.#parts.push(frame);
  }

  prove(label: ProofLabel, identity?: Buffer): Buffer {
    const hmac = createHmac('sha256', this.#secret).update(`${label}\0`);
    for (const part of this.#parts) hmac.update(part);
    if (identity !== undefined) hmac.update(identity);
    return hmac.digest();
  }

  /** Verifies `proof` in constant time. */
  verify(proof: Uint8Array, label: ProofLabel, identity?: Buffer): boolean {
    return timingSafeEqual(proof, this.prove(label, identity));
  }
}

/** Makes a peer's text safe to log: at most 200 characters, without control characters. */
function sanitise(reason: string): string {
  return reason.slice(0, MAX_REASON_CHARS).replace(/\p{C}/gu, '?');
}
