import { parseEventSelection } from '../lib/event-selection.ts';
import { fieldsOf, isBelow, isName } from '../membership/wire.ts';
import type { NodeName } from '../ports/outbox.ts';

/** A value of `notify-keyspace-events` that `CONFIG SET` has given to the cluster. The latest one counts. */
export interface ChosenEvents {
  /** As `parseEventSelection` returns it. */
  readonly events: string;
  /** When it was set: Unix milliseconds on the node that the client asked, but later than all values known there. */
  readonly atMs: number;
  readonly by: NodeName;
}

export function parseChosenEvents(value: unknown): ChosenEvents | undefined {
  const { events, atMs, by } = fieldsOf(value) ?? {};
  if (typeof events !== 'string' || parseEventSelection(events) !== events) return undefined;
  return isBelow(atMs, Number.MAX_SAFE_INTEGER) && isName(by) ? { events, atMs, by } : undefined;
}
