import type { Stream } from '../../../types/streams/stream.ts';
import { FIRST_ID, sequenceOf } from '../../../types/streams/stream-id.ts';
import { eventAt, FeedEvent, RESCAN_ENTRY } from './events.ts';

/*
 * The last of the entries that are removed from a feed's stream stays, as a `rescan`:
 *
 *     before    1 rescan · 2 write a · 3 write b · 4 del a
 *     after                            3 rescan  · 4 del a
 *
 * So the readers that have missed an event get a `rescan`, and those that have read entry 3 do not. Neither `XREAD` nor
 * `XREADGROUP` needs to know of feeds.
 */

/** A marker and one event. */
export const MIN_LENGTH = 2;

/** Removes the oldest entries, and turns the next one into the marker. */
export function trimWithMarker(stream: Stream, count: number): void {
  stream.trim(0, count);
  stream.replace(stream.idAt(0)!, RESCAN_ENTRY);
}

/** Adds the markers for entries that a command such as `XTRIM` or `XDEL` has removed. */
export function markGaps(stream: Stream): void {
  const { lastId, maxDeletedId, entriesAdded } = stream.state;
  const hasRemoved = (): boolean => entriesAdded > stream.length;
  if (!hasRemoved()) return;
  const first = stream.idAt(0) ?? lastId + 1n;
  // One marker also serves the deletions before it: a reader that has yet to pass those will reach it.
  if (maxDeletedId > first && !stream.has(maxDeletedId)) {
    const before = stream.countBefore(maxDeletedId) - 1;
    if (eventAt(stream, before) === FeedEvent.rescan) stream.trim(before, 1);
    stream.replace(maxDeletedId, RESCAN_ENTRY);
  }
  if (eventAt(stream, 0) === FeedEvent.rescan || !hasRemoved()) return;
  // A trim leaves no record of its last ID. If that had an earlier time, its reader gets a needless `rescan`.
  const wasDeleted =
    maxDeletedId > FIRST_ID && maxDeletedId < first && sequenceOf(maxDeletedId + 1n) === sequenceOf(first);
  const last = wasDeleted ? maxDeletedId : first - 1n;
  if (last > FIRST_ID) stream.replace(last, RESCAN_ENTRY);
}
