import { fieldsOf, isBelow } from '../../membership/wire.ts';

/** `commands` is for `MONITOR`, and `changes` for `CLIENT TRACKING`. */
export type FeedName = 'commands' | 'changes';

/** A node asks for another one's feed, or for more of it; the answer; and a piece of the feed. */
export type FeedMessage = { readonly feed: FeedName } & (
  | { readonly type: 'listen' | 'listening'; readonly id: number }
  | {
      readonly type: 'items';
      readonly items: readonly Buffer[];
      /** Whether items before these are missing. */
      readonly hasGap: boolean;
    }
);

export function parseFeedMessage(value: unknown): FeedMessage | undefined {
  const { feed, type, id, items, hasGap } = fieldsOf(value) ?? {};
  if (feed !== 'commands' && feed !== 'changes') return undefined;
  if (type === 'listen' || type === 'listening') return isBelow(id, 2 ** 53) ? { feed, type, id } : undefined;
  const areItems = Array.isArray(items) && items.every(item => Buffer.isBuffer(item));
  return type === 'items' && areItems && typeof hasGap === 'boolean' ? { feed, type, items, hasGap } : undefined;
}
