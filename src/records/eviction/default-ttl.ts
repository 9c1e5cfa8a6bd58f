import type { Mutation } from '../../storage/operations/mutation.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { RecordChange } from '../crdt/record-changes.ts';

/**
 * Applies a keyspace's `ttl` to the changes of a write on a string: a `SET` without an expiry gets one, and so does a
 * counter that an increment creates.
 *
 * @param before the key's live value, if the write has read it.
 * @param atMs the default expiry, in Unix milliseconds.
 */
export function withDefaultExpiry(
  changes: readonly RecordChange[],
  written: Mutation,
  before: LiveValue | undefined,
  atMs: number,
): readonly RecordChange[] {
  return changes.flatMap((change): readonly RecordChange[] => {
    const { key, mutation } = change;
    if (mutation !== written) return [change];
    if (mutation.kind === 'set') return [{ key, mutation: withExpiryUnlessSet(mutation, atMs) }];
    const isNewCounter = mutation.kind === 'add' && before === undefined;
    return isNewCounter ? [change, { key, mutation: { kind: 'expire', atMs, condition: 'always' } }] : [change];
  });
}

/** The same for a write that is no increment. */
export function withExpiryUnlessSet(mutation: Mutation, atMs: number): Mutation {
  const lacksExpiry = mutation.kind === 'set' && mutation.expiry === NEVER && !mutation.staysPersistent;
  return lacksExpiry ? { ...mutation, expiry: atMs } : mutation;
}
