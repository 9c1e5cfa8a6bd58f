import { SINCE } from '../../protocol/redis/log-version.ts';
import type { ConsumerGroup } from './consumer-group.ts';
import type { Stream } from './stream.ts';
import type { StreamId } from './stream-id.ts';
import { type GroupState, UNKNOWN } from './stream-values.ts';

/*
 * A group's `entries-read` counter: its position among all entries ever added. It grows by one per entry while nothing
 * ahead is deleted. Otherwise it is known only at the ends of the stream, and may be unknown in between, as in Redis.
 *
 * Redis 7.0 keeps incrementing after unread entries were removed, so its lag never returns to 0. Log entries before
 * `SINCE.skippedEntries` do the same, and must make no further lookups: a script pays steps for each.
 */

/** The number of entries that the group has yet to read; undefined if unknown. */
export function lagOf(stream: Stream, group: ConsumerGroup, logVersion: number): bigint | undefined {
  const { entriesRead, lastDelivered } = group.state;
  const { entriesAdded } = stream.state;
  if (entriesAdded === 0n) return 0n;
  const isCounted = entriesRead !== UNKNOWN && !hasDeletedFrom(stream, lastDelivered);
  if (isCounted && logVersion < SINCE.skippedEntries) return entriesAdded - entriesRead;
  const derived = addedUpTo(stream, lastDelivered);
  const read = isCounted && derived === UNKNOWN ? entriesRead : derived;
  return read === UNKNOWN ? undefined : entriesAdded - read;
}

/** The group's position after it has delivered `ids`, its next entries. */
export function afterDelivery(
  stream: Stream,
  state: GroupState,
  ids: readonly StreamId[],
  logVersion: number,
): Pick<GroupState, 'lastDelivered' | 'entriesRead'> {
  const first = logVersion >= SINCE.skippedEntries ? stream.idAt(0) : undefined;
  const { lastId } = stream.state;
  let { entriesRead, lastDelivered } = state;
  for (const id of ids) {
    // A trim may have removed entries before the first one. At the last entry, deriving the count corrects any drift.
    const mayIncrement =
      entriesRead !== UNKNOWN &&
      (logVersion >= SINCE.skippedEntries
        ? id !== first && id !== lastId && !hasDeletedFrom(stream, lastDelivered + 1n)
        : !hasDeletedFrom(stream, id));
    entriesRead = mayIncrement ? entriesRead + 1n : addedUpTo(stream, id);
    lastDelivered = id;
  }
  return { lastDelivered, entriesRead };
}

/** Whether an entry at or after this ID may have been deleted. */
function hasDeletedFrom(stream: Stream, id: StreamId): boolean {
  const { maxDeletedId } = stream.state;
  const first = maxDeletedId === 0n ? undefined : stream.idAt(0);
  return first !== undefined && first <= maxDeletedId && id <= maxDeletedId;
}

/** The number of entries ever added up to this ID, or `UNKNOWN`. */
function addedUpTo(stream: Stream, id: StreamId): bigint {
  const { entriesAdded, lastId, maxDeletedId } = stream.state;
  if (entriesAdded === 0n) return 0n;
  const { length } = stream;
  if (id === lastId || (length === 0 && id < lastId)) return entriesAdded;
  if (id > lastId) return UNKNOWN;
  const first = stream.idAt(0)!;
  if (id > first || (maxDeletedId !== 0n && maxDeletedId >= first)) return UNKNOWN;
  return entriesAdded - BigInt(length) + (id === first ? 1n : 0n);
}
