import { z } from 'zod';
import { list, name, natural, type Parsed, parserOf } from '../../lib/message-schemas.ts';

export const MAX_ENTRIES_PER_MESSAGE = 256;
export const MAX_VALUE_LENGTH = 32_768;

/** A cluster-wide value set by a client. */
const entry = z.object({
  name: z.string().max(512),
  /** Empty if the setting is deleted or off. */
  value: z.string().max(MAX_VALUE_LENGTH),
  /** Unix milliseconds on the client's node, but after all values known there. */
  atMs: natural,
  by: name,
});
export type SettingEntry = Parsed<typeof entry>;

/** The timestamp of a value. The last write wins. */
export type SettingStamp = Pick<SettingEntry, 'atMs' | 'by'>;

/** The sender's entries, and the acknowledgement that the receiver now has them or newer ones. */
const message = z.discriminatedUnion('type', [
  z.object({ type: z.literal('entries'), id: natural, entries: list(entry, MAX_ENTRIES_PER_MESSAGE) }),
  z.object({ type: z.literal('merged'), id: natural }),
]);
export type SettingMessage = Parsed<typeof message>;

export const parseSettingMessage = parserOf(message);
export const parseSettingEntry = parserOf(entry);

/** Positive if `a` is newer. */
export function compareStamps(a: SettingStamp, b: SettingStamp | undefined): number {
  if (b === undefined || a.atMs !== b.atMs) return a.atMs - (b?.atMs ?? -1);
  return a.by === b.by ? 0 : a.by > b.by ? 1 : -1;
}
