import { z } from 'zod';
import { list, natural, type Parsed, parserOf } from '../../lib/message-schemas.ts';

/** `commands` is for `MONITOR`, and `changes` for `CLIENT TRACKING`. */
const feed = z.enum(['commands', 'changes']);
export type FeedName = Parsed<typeof feed>;
const bytes = z.custom<Buffer>(Buffer.isBuffer);

/**
 * A request to subscribe to a node's feed or renew the lease; its acknowledgement; and a batch of items, with `hasGap`
 * if earlier items were lost, and the `causes` that they must not overtake.
 */
const message = z.discriminatedUnion('type', [
  z.object({ feed, type: z.literal(['listen', 'listening']), id: natural }),
  z.object({ feed, type: z.literal('items'), items: list(bytes), hasGap: z.boolean(), causes: bytes.optional() }),
]);
export type FeedMessage = Parsed<typeof message>;

export const parseFeedMessage = parserOf(message);
