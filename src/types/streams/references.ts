import type { Steps } from '../../lib/steps.ts';
import type { ConsumerGroup } from './consumer-group.ts';
import type { StreamId } from './stream-id.ts';

/**
 * How the removal of an entry treats consumer groups. `keepref` leaves the entry pending, `delref` acknowledges it in
 * all groups, and `acked` removes it only if all groups have read and acknowledged it.
 */
export const REFERENCE_POLICIES = ['keepref', 'delref', 'acked'] as const;
export type ReferencePolicy = (typeof REFERENCE_POLICIES)[number];

/** Applies the policy to an entry, one group per step. @returns whether the entry may be removed. */
export function* prepareRemoval(
  id: StreamId,
  groups: Iterable<ConsumerGroup>,
  policy: ReferencePolicy,
): Steps<boolean> {
  yield;
  if (policy === 'keepref') return true;
  for (const group of groups) {
    if (policy === 'delref') group.acknowledge(id);
    else if (id > group.state.lastDelivered || group.pending(id) !== undefined) return false;
    yield;
  }
  return true;
}
