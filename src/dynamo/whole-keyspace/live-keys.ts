import type { Unavailable } from '../../commands/core/context.ts';
import type { KeyOperation } from '../../commands/core/key-operation.ts';
import { forEachLimit } from '../../lib/for-each-limit.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { hasType, type Outcome, type OutcomeSink } from '../../storage/operations/outcome.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';

/** Runs an ordinary client read. */
export type FindKey = (keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink) => void;

const MAX_READS = 256;

/**
 * Reads each key as `EXISTS` does, and returns those that have a value. `done` is called once.
 *
 * @param type filters out keys of other types.
 */
export function keepLiveKeys(
  keyspace: Keyspace,
  keys: readonly Buffer[],
  find: FindKey,
  done: (result: { readonly keys: readonly Buffer[] } | Unavailable) => void,
  type?: string,
): void {
  const { db, policy } = keyspace;
  const live: Buffer[] = [];
  let unavailable: string | undefined;
  const read = (key: Buffer, next: () => void): void => {
    if (unavailable !== undefined) return next();
    const complete = (outcome: Outcome): void => {
      if (outcome.status === 'read' && hasType(outcome.found, type)) live.push(key);
      if (outcome.status === 'unavailable') unavailable ??= outcome.reason;
      next();
    };
    find(keyspace, { kind: 'read', db, slot: slotOf(key), key, need: policy.read, maxValueBytes: 0 }, { complete });
  };
  forEachLimit(keys, MAX_READS, read, () => done(unavailable === undefined ? { keys: live } : { unavailable }));
}
