import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { MemberSet } from '../../types/collections/interfaces.ts';
import type { ReadReply, ReadsReply, WriteReply, WritesReply } from '../../types/dataset/dataset-keys.ts';
import type { DatasetContext } from './context.ts';
import { type ElementLoop, eachInSlices, runLoop } from './time-slicing.ts';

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

type Deletable = Pick<MemberSet, 'delete'>;

const DELETE_EACH: ElementLoop<Deletable> = { each: (collection, args, i) => collection.delete(args[2 + i]!) };

/** Deletes the elements that follow the key, and replies with how many existed. */
export function deleteArguments(context: DatasetContext, collection: Deletable): void {
  runLoop(context, DELETE_EACH, collection, context.args.length - 2);
}

const CALL_EACH: ElementLoop<(index: number) => boolean> = { each: (action, _args, i) => action(i) };

/** Applies `action` to each index in [0, count), time-sliced, and replies with the number of true results. */
export function replyCount(context: DatasetContext, count: number, action: (index: number) => boolean): void {
  runLoop(context, CALL_EACH, action, count);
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
