import type { ReplyWriter } from '../../resp/reply-writer.ts';
import { type Command, NO_KEYS } from '../command.ts';

/** Shared by the subcommands of ACL. */
export const OF_ACL = {
  scope: 'connection',
  flags: ['admin', 'noscript', 'loading', 'stale'],
  keys: NO_KEYS,
  categories: [],
  since: '6.0.0',
  group: 'server',
} as const satisfies Partial<Command>;

/** Names and rules can have any bytes. */
export function writeLatin1(reply: ReplyWriter, ...texts: readonly string[]): void {
  for (const text of texts) reply.bulk(Buffer.from(text, 'latin1'));
}

export function writeTexts(reply: ReplyWriter, texts: readonly string[]): void {
  reply.array(texts.length);
  for (const text of texts) writeLatin1(reply, text);
}
