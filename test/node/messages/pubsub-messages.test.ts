import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Encoded } from '../../../src/engine-host/wire/message-type.ts';
import { MalformedMessageError, readerOf } from '../../../src/lib/byte-reader.ts';
import { PubSubMessages } from '../../../src/node/messages/pubsub-messages.ts';
import { SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';
import { SLOW } from '../../support/long.ts';

const messages = new PubSubMessages();
const bytesOf = ({ head, body }: Encoded): Buffer => Buffer.concat([head, body ?? new Uint8Array(0)]);

const bytes = (maxLength: number) => fc.uint8Array({ maxLength }).map(array => Buffer.from(array));
const publication = fc.record({
  space: fc.constantFrom('channel', 'shard'),
  channel: bytes(1024),
  payload: fc.oneof(bytes(100), fc.constant(Buffer.alloc(20_000, 'x'))),
  stream: fc.maxSafeNat(),
  longBefore: fc.nat(),
});
const notice = fc.record({
  id: fc.maxSafeNat(),
  replaces: fc.boolean(),
  everything: fc.boolean(),
  slots: fc.array(fc.nat(SLOT_COUNT - 1)),
  hasMissed: fc.boolean(),
});

describe('The messages of publish/subscribe', () => {
  it('are decoded as they were encoded', SLOW, async () => {
    await fc.assert(
      fc.property(publication, notice, (published, wanted) => {
        expect(messages.decodePublish(readerOf(bytesOf(messages.encodePublish(published)), 1))).toEqual(published);
        expect(messages.decodeInterest(readerOf(bytesOf(messages.encodeInterest(wanted)), 1))).toEqual(wanted);
        expect(messages.decodeInterestReply(readerOf(bytesOf(messages.encodeInterestReply(wanted.id)), 1))).toBe(
          wanted.id,
        );
      }),
    );
  });

  it('are rejected as malformed, without any other error, if no encoder has written them', async () => {
    const decoders = ['decodePublish', 'decodeInterest', 'decodeInterestReply'] as const;
    await fc.assert(
      fc.property(bytes(60), fc.constantFrom(...decoders), (garbage, decode) => {
        try {
          messages[decode](readerOf(garbage));
        } catch (error) {
          expect(error).toBeInstanceOf(MalformedMessageError);
        }
      }),
    );
  });
});
