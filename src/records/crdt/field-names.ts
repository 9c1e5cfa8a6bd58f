import { sha256Hex } from '../../lib/sha.ts';
import { isInfinite } from '../../protocol/redis/decimals.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { latin1Of } from '../../storage/records/counter-crdt.ts';
import { CRDT_TYPES, type CrdtType } from '../../storage/records/value-type.ts';

/*
 * The records of a CRDT collection. A name starts with the type, which keeps concurrent writes of different types
 * apart.
 *
 *     name            value
 *     0               the key's expiry: `atMs` f64 · `cutoffMs` f64, and `sinceMs` f64 if the register was reused
 *     0 · number f64  the same for a later lifetime of the key (`expiry-crdt.ts`)
 *     1 · field       the value of a hash field
 *     2 · member      empty: a set member
 *     3 · member      the score as text, which `ZINCRBY` increments like `INCRBYFLOAT`
 *     4 · actor       the writes that this process has deleted (`deletion-crdt.ts`)
 */

export const EXPIRY_NAME = Buffer.of(0);
const LIFETIME_NAME_BYTES = 9;

export function isExpiryName(name: Uint8Array): boolean {
  return name[0] === 0 && (name.length === 1 || name.length === LIFETIME_NAME_BYTES);
}

export function expiryNameOf(register: number): Buffer {
  if (register === 0) return EXPIRY_NAME;
  const name = Buffer.alloc(LIFETIME_NAME_BYTES);
  name.writeDoubleBE(register, 1);
  return name;
}

export function registerIn(expiryName: Buffer): number {
  return expiryName.length === 1 ? 0 : expiryName.readDoubleBE(1);
}

const DELETION = 4;

export function isDeletionName(name: Uint8Array): boolean {
  return name[0] === DELETION;
}

export function deletionNameOf(actor: string): Buffer {
  return Buffer.concat([Buffer.of(DELETION), Buffer.from(actor)]);
}

export function nameOf(type: CrdtType, field: Uint8Array): Buffer {
  const name = Buffer.allocUnsafe(1 + field.length);
  name[0] = 1 + CRDT_TYPES.indexOf(type);
  name.set(field, 1);
  return name;
}

/** Undefined for a register. */
export function typeOfName(name: Uint8Array): CrdtType | undefined {
  return CRDT_TYPES[name[0]! - 1];
}

export function fieldIn<N extends Uint8Array>(name: N): N {
  return name.subarray(1) as N;
}

const MAX_PLAIN_ID_BYTES = 256;

/**
 * A key for a `Map` of names or field keys. A collection's long names would fill the heap, so they are hashed. No name
 * begins with a hexadecimal digit.
 */
export function idOfName(name: Uint8Array): string {
  return name.length > MAX_PLAIN_ID_BYTES ? sha256Hex(name) : keyName(name);
}

export const NO_VALUE = Buffer.alloc(0);

export function valueOfScore(score: number): Buffer {
  return Buffer.from(String(score));
}

export function scoreIn(value: Uint8Array): number {
  const text = latin1Of(value);
  if (isInfinite(text)) return text.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  return Number(text) || 0;
}
