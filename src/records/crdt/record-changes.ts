import { fieldKeyOf, isFieldKey, nameIn } from '../../lib/field-key.ts';
import { textOfUnits } from '../../protocol/redis/decimals.ts';
import type { Mutation } from '../../storage/operations/mutation.ts';
import { unitsIn } from '../../storage/records/counter-crdt.ts';
import { DELETED, NEVER } from '../../storage/records/record.ts';
import type { Lifetime } from './expiry-crdt.ts';
import { expiryNameOf, isDeletionName, isExpiryName } from './field-names.ts';

/** A change to the record of a field, of a collection's expiry, or of the key itself. */
export interface RecordChange {
  readonly key: Uint8Array;
  readonly mutation: Mutation;
}

/** Sets or removes the expiry of a hash field, in the version that this node has. */
export function fieldExpiryOf(fieldKey: Uint8Array, atMs: number): RecordChange {
  return { key: fieldKey, mutation: { kind: 'expire', atMs, condition: 'always' } };
}

/** An observed remove: deletes the version that this node has. */
export function deletionOf(fieldKey: Uint8Array): RecordChange {
  return fieldExpiryOf(fieldKey, DELETED);
}

/** The caller checks the memory limit for the whole command. */
export function writeOf(fieldKey: Uint8Array, value: Uint8Array, madeAtMs: number, expiry = NEVER): RecordChange {
  return { key: fieldKey, mutation: { kind: 'set', value, expiry, condition: 'always', isAdmitted: true, madeAtMs } };
}

/** The increment that takes a value from one number to another. Undefined if either is infinite. */
export function incrementOf(from: Uint8Array | undefined, to: Uint8Array, readAtMs: number): Mutation | undefined {
  const [before, after] = [from === undefined ? 0n : unitsIn(from), unitsIn(to)];
  if (before === undefined || after === undefined) return undefined;
  return { kind: 'add', amount: textOfUnits(after - before), isInteger: false, readAtMs };
}

export function expiryChangeOf(key: Uint8Array, register: number, value: Buffer, madeAtMs: number): RecordChange {
  return writeOf(fieldKeyOf(key, expiryNameOf(register)), value, madeAtMs);
}

export function expiryDeletionOf(key: Uint8Array, { register }: Lifetime): RecordChange {
  return deletionOf(fieldKeyOf(key, expiryNameOf(register)));
}

/** The bytes of keys and values that the changes store. Undefined if they only delete, or change an expiry. */
export function bytesAddedBy(changes: readonly RecordChange[]): number | undefined {
  let bytes: number | undefined;
  for (const change of changes)
    if (!isRewrite(change))
      bytes = (bytes ?? 0) + change.key.length + ('value' in change.mutation ? change.mutation.value.length : 0);
  return bytes;
}

/** Whether the change is a deletion, or that of an expiry. */
export function isRewrite({ key, mutation }: RecordChange): boolean {
  if (mutation.kind === 'delete' || mutation.kind === 'expire') return true;
  return isDeletionKey(key) || (isFieldKey(key) && isExpiryName(nameIn(key)));
}

/** Whether this is the key of a deletion register, which a full node takes like a tombstone. */
export function isDeletionKey(key: Uint8Array): boolean {
  return isFieldKey(key) && isDeletionName(nameIn(key));
}
