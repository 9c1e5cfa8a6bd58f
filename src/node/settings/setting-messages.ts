import { fieldsOf, isBelow, isName, isText, parseList } from '../../membership/wire.ts';
import type { NodeName } from '../../ports/outbox.ts';

/** When a client has set a value. Of two values the later one counts. */
export interface SettingStamp {
  /** Unix milliseconds on the node that the client asked, but later than all values known there. */
  readonly atMs: number;
  readonly by: NodeName;
}

/** A value that a client has given to the whole cluster. */
export interface SettingEntry extends SettingStamp {
  readonly name: string;
  /** Empty for something that was deleted, or is off. */
  readonly value: string;
}

/** Entries that the sender has, and the answer: the receiver has them now, or later ones. */
export type SettingMessage =
  | { readonly type: 'entries'; readonly id: number; readonly entries: readonly SettingEntry[] }
  | { readonly type: 'merged'; readonly id: number };

export const MAX_ENTRIES_PER_MESSAGE = 256;
const MAX_NAME_LENGTH = 512;
const MAX_VALUE_LENGTH = 32_768;

export function parseSettingMessage(value: unknown): SettingMessage | undefined {
  const { type, id, entries: listed } = fieldsOf(value) ?? {};
  if (!isBelow(id, Number.MAX_SAFE_INTEGER)) return undefined;
  if (type === 'merged') return { type, id };
  const entries = parseList(listed, MAX_ENTRIES_PER_MESSAGE, parseSettingEntry);
  return type === 'entries' && entries !== undefined ? { type, id, entries } : undefined;
}

export function parseSettingEntry(entry: unknown): SettingEntry | undefined {
  const { name, value, atMs, by } = fieldsOf(entry) ?? {};
  if (!isText(name, MAX_NAME_LENGTH) || !isText(value, MAX_VALUE_LENGTH)) return undefined;
  return isBelow(atMs, Number.MAX_SAFE_INTEGER) && isName(by) ? { name, value, atMs, by } : undefined;
}

/** Positive if the first one is later. */
export function compareStamps(a: SettingStamp, b: SettingStamp | undefined): number {
  if (b === undefined || a.atMs !== b.atMs) return a.atMs - (b?.atMs ?? -1);
  return a.by === b.by ? 0 : a.by > b.by ? 1 : -1;
}
