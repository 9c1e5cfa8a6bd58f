/*
 * In a CRDT collection, each field of a hash and each member of a set or sorted set is a record of its own.
 * Its key in the store is a *field key*:
 *
 *     `PREFIX` · length of the client's key u16 · the client's key · the field's name
 *
 * `records/crdt/field-names.ts` defines the format of a name. The empty name is that of the *field map*, which holds
 * all fields of a small collection instead (`storage/field-maps.ts`).
 */

import { NO_BYTES } from './own-bytes.ts';

/** Reserved: no client key may begin with it. It is long, so that no random key stored by an earlier version does. */
const PREFIX = Buffer.from('\0coterie');
const KEY_AT = PREFIX.length + 2;

export function isFieldKey(key: Uint8Array): boolean {
  if (key[0] !== 0 || key.length < KEY_AT) return false;
  for (let i = 1; i < PREFIX.length; i++) if (key[i] !== PREFIX[i]) return false;
  return true;
}

export function fieldKeyOf(key: Uint8Array, name: Uint8Array): Buffer {
  const fieldKey = Buffer.allocUnsafe(KEY_AT + key.length + name.length);
  fieldKey.set(PREFIX);
  fieldKey.writeUInt16BE(key.length, PREFIX.length);
  fieldKey.set(key, KEY_AT);
  fieldKey.set(name, KEY_AT + key.length);
  return fieldKey;
}

export function fieldMapKeyOf(key: Uint8Array): Buffer {
  return fieldKeyOf(key, NO_BYTES);
}

/** Whether `bytes[start, start + length)` is the key of a field map. */
export function isFieldMapKey(bytes: Uint8Array, start = 0, length = bytes.length): boolean {
  if (length < KEY_AT || length !== nameAt(bytes, start)) return false;
  for (let i = 0; i < PREFIX.length; i++) if (bytes[start + i] !== PREFIX[i]) return false;
  return true;
}

/** The client's key that a record belongs to: a view of a field key, and any other key itself. */
export function clientKeyOf<K extends Uint8Array>(key: K): K {
  return isFieldKey(key) ? (key.subarray(KEY_AT, nameAt(key)) as K) : key;
}

/** A view of the field's name. */
export function nameIn<K extends Uint8Array>(fieldKey: K): K {
  return fieldKey.subarray(nameAt(fieldKey)) as K;
}

function nameAt(bytes: Uint8Array, start = 0): number {
  return KEY_AT + ((bytes[start + PREFIX.length]! << 8) | bytes[start + PREFIX.length + 1]!);
}
