import type { Configuration } from './configuration.ts';

/** Identifies a proposal: the proposing process (an actor, new at every start) and its sequence number there. */
export interface ProposalId {
  readonly origin: string;
  readonly number: number;
}

/** A position in the log. Two entries with the same index and term are the same entry (Log Matching, §5.3). */
export interface Position {
  readonly index: number;
  readonly term: number;
}

/**
 * What the log holds:
 * - `empty`: the first entry of each leader's term (§8).
 * - `command`: bytes for the state machine.
 * - `configuration`: the members from this entry on.
 */
export type Entry = Position & EntryBody;

/** An entry without its position. */
export type EntryBody =
  | { readonly kind: 'empty' }
  | { readonly kind: 'command'; readonly proposal: ProposalId; readonly data: Uint8Array }
  | { readonly kind: 'configuration'; readonly proposal: ProposalId; readonly configuration: Configuration };

/** The encoded index, term, kind and lengths. */
const FRAME_BYTES = 40;

/** The approximate encoded size in bytes. Limits on batches and on uncommitted entries use it. */
export function entryBytes(entry: EntryBody): number {
  switch (entry.kind) {
    case 'empty':
      return FRAME_BYTES;
    case 'command':
      return FRAME_BYTES + entry.data.length;
    case 'configuration':
      return FRAME_BYTES + entry.configuration.members().reduce((sum, id) => sum + id.length + 2, 0);
  }
}

/** The first entries of `all[start, end)`, up to `maxBytes` but at least one. */
export function entriesWithin(all: readonly Entry[], start: number, end: number, maxBytes: number): Entry[] {
  let at = start;
  for (let bytes = 0; at < end; at++) {
    bytes += entryBytes(all[at]!);
    if (bytes > maxBytes && at > start) break;
  }
  return all.slice(start, at);
}
