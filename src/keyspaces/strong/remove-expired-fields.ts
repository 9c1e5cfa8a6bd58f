import { OpenExpiringHash } from '../../data/collections/field-expiry/open-expiring-hash.ts';
import { type Executor, SLICE_SIZE } from '../../data/executor.ts';
import type { Steps } from '../../lib/steps.ts';
import { NEVER } from '../../store/records/record.ts';

/** `remove-expired-fields key…`: an internal command that deletes expired hash fields. From log version 3 on. */
export const REMOVE_EXPIRED_FIELDS = 'remove-expired-fields';

/**
 * The fields that one command deletes, so that clients' commands run between the parts of a mass expiry. Changing it
 * needs a new log version.
 */
const MAX_REMOVED = 10_000;

export function* removeExpiredFields(executor: Executor, keys: readonly Buffer[]): Steps<void> {
  const { work } = executor.dataset;
  let left = MAX_REMOVED;
  executor.events?.begin('hexpired', []);
  for (const key of keys)
    for (let removed = SLICE_SIZE; removed === SLICE_SIZE && left > 0; left -= removed) {
      removed = removeSome(executor, key, Math.min(left, SLICE_SIZE));
      if (!work.isSpent) continue;
      yield;
      work.renew();
    }
  executor.reply.ok();
}

/** The key may have changed since the leader named it. @returns the number of fields deleted. */
function removeSome(executor: Executor, key: Buffer, limit: number): number {
  let removed = 0;
  executor.run(() => {
    const hash = executor.find(key)?.type === 'hash' ? executor.openHash(key) : undefined;
    if (hash instanceof OpenExpiringHash) removed = hash.removeExpired(limit);
    // An expired key would otherwise be named again and again, until it is removed.
    else executor.dataset.collections.expiringHashes.set(key, NEVER);
  });
  return removed;
}
