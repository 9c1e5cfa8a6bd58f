import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { DatasetContext, ReadReply, ReadsReply, WriteReply, WritesReply } from './context.ts';
import { eachInSlices } from './time-slicing.ts';

/** Replies that several commands share. The functions capture nothing, so that using them allocates nothing. */

export const replyValue: ReadReply = (reply, found) => {
  if (found === undefined) reply.nullBulk();
  else found.writeValue(reply);
};

export const replyValues: ReadsReply = (reply, found) => {
  reply.array(found.length);
  for (const each of found) replyValue(reply, each);
};

export const replyFoundCount: ReadsReply = (reply, found) => {
  reply.integer(found.reduce((count, each) => count + (each === undefined ? 0 : 1), 0));
};

export const replyApplied: WriteReply = (reply, { applied }) => reply.integer(applied ? 1 : 0);

export const replyAppliedCount: WritesReply = (reply, outcomes) => {
  reply.integer(outcomes.reduce((count, { applied }) => count + (applied ? 1 : 0), 0));
};

export const replyOkIfApplied: WriteReply = (reply, { applied }) => {
  if (applied) reply.ok();
  else reply.nullBulk();
};

export const replyValueBefore: WriteReply = (reply, { before }) => replyValue(reply, before);

export const replyOk: WritesReply = reply => reply.ok();

export function replyBulk(reply: ReplyWriter, bytes: Uint8Array | undefined): void {
  if (bytes === undefined) reply.nullBulk();
  else reply.bulk(bytes);
}

export function replyOutcome(reply: ReplyWriter, error: string | undefined): void {
  if (error === undefined) reply.ok();
  else reply.error(error);
}

export function replyBoolean(reply: ReplyWriter, isTrue: boolean): void {
  reply.integer(isTrue ? 1 : 0);
}

/** Applies `action` to each argument after the key, and replies with the number of true results. */
export function replyCountOfArguments(context: DatasetContext, action: (argument: Buffer) => boolean): void {
  replyCount(context, context.args.length - 2, i => action(context.args[2 + i]!));
}

/** Applies `action` to each index in [0, count), time-sliced, and replies with the number of true results. */
export function replyCount({ keys, reply }: DatasetContext, count: number, action: (index: number) => boolean): void {
  let counted = 0;
  const each = (index: number): void => {
    if (action(index)) counted++;
  };
  eachInSlices(keys, count, each, () => reply.integer(counted));
}

/** Replies with one element for each argument after the key. */
export function replyForEach({ args, keys, reply }: DatasetContext, write: (argument: Buffer) => void): void {
  reply.array(args.length - 2);
  eachInSlices(keys, args.length - 2, i => write(args[2 + i]!));
}

export function writeLatin1(reply: ReplyWriter, ...texts: readonly string[]): void {
  for (const text of texts) reply.bulk(Buffer.from(text, 'latin1'));
}

/** Writes an array of latin1 texts. */
export function writeTexts(reply: ReplyWriter, texts: readonly string[]): void {
  reply.array(texts.length);
  for (const text of texts) writeLatin1(reply, text);
}
