import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import type { PendingReply, ReplyQueue } from '../../../src/node/connection/reply-queue.ts';
import { BlockPool } from '../../../src/protocol/resp/block-pool.ts';
import type { ReplyWriter } from '../../../src/protocol/resp/reply-writer.ts';
import { SLOW } from '../../support/long.ts';
import { testReplyQueue } from '../sessions/test-reply-queue.ts';

/** The null shows the protocol of the reply: it is `_` in RESP3. */
function writeReply(text: string) {
  return (reply: ReplyWriter) => {
    reply.bulkString(text);
    reply.nullBulk();
  };
}

const expected = (text: string, protocol: 2 | 3) =>
  `$${text.length}\r\n${text}\r\n${protocol === 3 ? '_\r\n' : '$-1\r\n'}`;

const taken = (queue: ReplyQueue) => Buffer.concat(queue.ready.takeSegments()).toString('latin1');

/** The same queue as a plain array. `take` returns all replies up to the first pending one. */
class ReferenceQueue {
  readonly #replies: (string | undefined)[] = [];
  #taken = 0;

  add(reply: string | undefined): number {
    return this.#replies.push(reply) - 1;
  }

  fill(at: number, reply: string): void {
    this.#replies[at] = reply;
  }

  take(): string {
    let text = '';
    for (let reply = this.#replies[this.#taken]; reply !== undefined; reply = this.#replies[++this.#taken])
      text += reply;
    return text;
  }
}

describe('The reply queue', () => {
  it('writes a reply that is known at once straight to the socket', () => {
    const queue = testReplyQueue();
    writeReply('a')(queue.current);
    expect(queue.current).toBe(queue.ready);
    expect([queue.length, taken(queue)]).toEqual([0, expected('a', 2)]);
  });

  it('holds back replies behind a pending one', () => {
    const queue = testReplyQueue();
    const pending = queue.defer();
    writeReply('second')(queue.current);
    expect([queue.length, taken(queue)]).toEqual([1, '']);
    pending.fill(writeReply('first'));
    expect([queue.length, taken(queue)]).toEqual([0, expected('first', 2) + expected('second', 2)]);
  });

  it('writes each reply in the protocol of its command, even if the protocol has changed since', () => {
    const queue = testReplyQueue();
    const old = queue.defer();
    queue.protocol = 3;
    const young = queue.defer();
    writeReply('known')(queue.current);
    queue.protocol = 2;
    writeReply('last')(queue.current);
    young.fill(writeReply('young'));
    old.fill(writeReply('old'));
    expect(taken(queue)).toBe(expected('old', 2) + expected('young', 3) + expected('known', 3) + expected('last', 2));
    queue.protocol = 3;
    writeReply('next')(queue.current);
    expect(taken(queue)).toBe(expected('next', 3));
  });

  it(
    'keeps the order of commands, whatever the order in which they complete, even after a compaction',
    SLOW,
    async () => {
      const step = fc.oneof(
        { weight: 4, arbitrary: fc.constant('defer' as const) },
        { weight: 2, arbitrary: fc.constant('known' as const) },
        { weight: 4, arbitrary: fc.constant('fill' as const) },
        { weight: 1, arbitrary: fc.constant('take' as const) },
        { weight: 1, arbitrary: fc.constant('switch' as const) },
      );
      const steps = fc.array(fc.tuple(step, fc.nat(1000)), { maxLength: 1500, size: 'max' });
      await fc.assert(
        fc.property(steps, list => {
          const [queue, reference] = [testReplyQueue(), new ReferenceQueue()];
          const open: { place: PendingReply; at: number; protocol: 2 | 3 }[] = [];
          const fillAt = (index: number) => {
            const [{ place, at, protocol }] = open.splice(index % open.length, 1) as [(typeof open)[number]];
            place.fill(writeReply(`reply ${at}`));
            reference.fill(at, expected(`reply ${at}`, protocol));
          };
          for (const [what, number] of list) {
            const { protocol } = queue;
            if (what === 'defer') open.push({ place: queue.defer(), at: reference.add(undefined), protocol });
            else if (what === 'take') expect(taken(queue)).toBe(reference.take());
            else if (what === 'switch') queue.protocol = protocol === 2 ? 3 : 2;
            else if (what === 'known') {
              writeReply(`k${number}`)(queue.current);
              reference.add(expected(`k${number}`, protocol));
            } else if (open.length > 0) fillAt(number);
          }
          while (open.length > 0) fillAt(open.length - 1);
          expect(taken(queue)).toBe(reference.take());
          expect(queue.length).toBe(0);
        }),
        { numRuns: 60 },
      );
    },
  );

  it('holds no block for each short reply that waits for an earlier one', () => {
    const sidePool = new BlockPool();
    const acquire = vi.spyOn(sidePool, 'acquire');
    const queue = testReplyQueue(sidePool);
    const places = Array.from({ length: 100 }, (_, i) => {
      const place = queue.defer();
      queue.next();
      writeReply(`after ${i}`)(queue.current);
      queue.next();
      return place;
    });
    for (const [i, place] of [...places.entries()].reverse()) place.fill(writeReply(String(i)));
    expect(taken(queue)).toBe(places.map((_, i) => expected(String(i), 2) + expected(`after ${i}`, 2)).join(''));
    expect(new Set(acquire.mock.results.map(({ value }) => value)).size).toBeLessThanOrEqual(2);
  });

  it('keeps the order when hundreds of replies become known one by one', () => {
    const queue = testReplyQueue();
    const places = Array.from({ length: 1000 }, () => queue.defer());
    let seen = '';
    for (const [i, place] of places.entries()) {
      place.fill(writeReply(String(i)));
      seen += taken(queue);
      expect(queue.length).toBe(999 - i);
    }
    expect(seen).toBe(places.map((_, i) => expected(String(i), 2)).join(''));
  });
});
