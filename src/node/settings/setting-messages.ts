import { z } from 'zod';
import { list, name, natural, type Parsed, parserOf } from '../../membership/wire.ts';

export const MAX_ENTRIES_PER_MESSAGE = 256;

/** A value that a client has given to the whole cluster. */
const entry = z.object({
  name: z.string().max(512),
  /** Empty for something that was deleted, or is off. */
  value: z.string().max(32_768),
  /** Unix milliseconds on the node that the client asked, but later than all values known there. */
  atMs: natural,
  by: name,
});
export type SettingEntry = Parsed<typeof entry>;

/** When a client has set a value. Of two values the later one counts. */
export type SettingStamp = Pick<SettingEntry, 'atMs' | 'by'>;

/** Entries that the sender has, and the answer: the receiver has them now, or later ones. */
const message = z.discriminatedUnion('type', [
  z.object({ type: z.literal('entries'), id: natural, entries: list(entry, MAX_ENTRIES_PER_MESSAGE) }),
  z.object({ type: z.literal('merged'), id: natural }),
]);
export type SettingMessage = Parsed<typeof message>;

export const parseSettingMessage = parserOf(message);
export const parseSettingEntry = parserOf(entry);

/** Positive if the first one is later. */
export function compareStamps(a: SettingStamp, b: SettingStamp | undefined): number {
  if (b === undefined || a.atMs !== b.atMs) return a.atMs - (b?.atMs ?? -1);
  return a.by === b.by ? 0 : a.by > b.by ? 1 : -1;
}
