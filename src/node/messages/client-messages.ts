import { z } from 'zod';
import { CLIENT_TYPES, type ClientFilter, type ClientQuery, MAX_IDS } from '../../commands/ports/clients.ts';
import { SUBSCRIPTION_KINDS } from '../../commands/ports/subscriptions.ts';
import { list, type Parsed, parserOf } from '../../lib/message-schemas.ts';
import { CHANNEL_SPACES } from '../../protocol/redis/channel-space.ts';

const text = z.string();
const count = z.int().min(0);

/** Unknown fields are rejected: ignoring one would make the filter match more clients. */
const filter: z.ZodType<ClientFilter> = z.strictObject({
  ids: list(count, MAX_IDS).exactOptional(),
  type: z.enum(CLIENT_TYPES).exactOptional(),
  address: text.exactOptional(),
  localAddress: text.exactOptional(),
  user: text.exactOptional(),
  minAgeSeconds: z.number().exactOptional(),
  exceptId: count.exactOptional(),
});

const question: z.ZodType<ClientQuery> = z.discriminatedUnion('about', [
  z.object({ about: z.literal('subscribers'), space: z.enum(CHANNEL_SPACES), channels: list(text) }),
  z.object({ about: z.literal('names'), kind: z.enum(SUBSCRIPTION_KINDS), matching: text.optional() }),
  z.object({ about: z.literal(['clients', 'kill']), filter }),
  z.object({ about: z.literal('unblock'), id: count, error: text.optional() }),
  z.object({ about: z.literal('aclfile'), action: z.enum(['check', 'save']) }),
  z.object({ about: z.literal('flush') }),
  z.object({ about: z.literal('scripts'), load: z.instanceof(Buffer).optional() }),
  z.object({ about: z.literal('idle'), key: text }),
]);

const answer = z.object({ counts: list(count), texts: list(text) });

/** A query about a node's clients, and one chunk of the response. */
const message = z.discriminatedUnion('type', [
  z.object({ type: z.literal('ask'), id: z.number(), question }),
  z.object({ type: z.literal('answer'), id: z.number(), answer, isLast: z.boolean() }),
]);
export type ClientMessage = Parsed<typeof message>;

export const parseClientMessage = parserOf(message);
