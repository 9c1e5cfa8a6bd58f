import type { Steps } from '../../../lib/steps.ts';
import type { ShardCommandContext } from '../shards/shard-command-context.ts';
import { FeedEvent } from './events.ts';

// The handlers of the internal commands of change feeds.

export function checkStream({ keys, feedAdmin }: ShardCommandContext, [, key]: readonly Buffer[]): void {
  const refusal = feedAdmin.refusalOf(key!);
  if (refusal === undefined) keys.reply.ok();
  else keys.reply.error(refusal);
}

export function* deliverEvents(
  { keys, feeds, pause }: ShardCommandContext,
  [, , id, sender, first, ...chunks]: readonly Buffer[],
): Steps<void> {
  const feed = feeds.find(String(id));
  // The sender tries again until both shards have the same definitions.
  if (feed === undefined) return keys.reply.error('UNAVAILABLE no such feed');
  for (const _ of feed.receive(String(sender), { first: Number(first), chunks })) yield* pause();
  keys.reply.ok();
}

export function trimOutbox({ keys, feeds }: ShardCommandContext, [, id, sender, next]: readonly Buffer[]): void {
  const feed = feeds.find(String(id));
  if (feed?.sender === String(sender)) feed.outbox.removeBefore(Number(next));
  keys.reply.ok();
}

export function restartFeeds({ keys, feeds, shard }: ShardCommandContext, [, generation]: readonly Buffer[]): void {
  keys.reply.ok();
  if (shard.feedGeneration.get() === Number(generation)) return;
  shard.feedGeneration.set(generation!);
  for (const feed of feeds.all) {
    feed.outbox.delete();
    feeds.recorder.add(feed, FeedEvent.rescan);
  }
}
