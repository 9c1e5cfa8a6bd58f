import { describe, expect, it } from 'vitest';
import type { Publication } from '../../../src/node/messages/pubsub-messages.ts';
import { OrderedInbox } from '../../../src/node/pubsub/ordered-inbox.ts';

const published = (name: string, stream: number, longBefore: number, payload = Buffer.alloc(0)): Publication => ({
  space: 'channel',
  channel: Buffer.from(name),
  payload,
  stream,
  longBefore,
});

describe('Publications of one member', () => {
  it('are delivered in the order in which they were sent, although short ones overtake long ones', () => {
    const got: string[] = [];
    const inbox = new OrderedInbox(({ channel }) => got.push(channel.toString()));
    inbox.receive(published('a', 1, 0), false);
    for (const name of ['c', 'd']) inbox.receive(published(name, 1, 1), false);
    inbox.receive(published('f', 1, 2), false);
    inbox.receive(published('LONG b', 1, 0), true);
    expect(got).toEqual(['a', 'LONG b', 'c', 'd']);
    inbox.receive(published('LONG e', 1, 1), true);
    expect(got.slice(4)).toEqual(['LONG e', 'f']);
  });

  it('do not wait for a long one that was lost with its link', () => {
    const got: string[] = [];
    const inbox = new OrderedInbox(({ channel }) => got.push(channel.toString()));
    inbox.receive(published('waits', 1, 1), false);
    inbox.receive(published('next link', 2, 0), false);
    inbox.receive(published('late', 1, 5), false);
    expect(got).toEqual(['waits', 'next link', 'late']);
  });

  it('are dropped, and that is reported, when 64 MiB wait for a long one', () => {
    const inbox = new OrderedInbox(() => {});
    const payload = Buffer.alloc(1 << 20);
    const taken = Array.from({ length: 70 }, () => inbox.receive(published('a', 1, 1, payload), false));
    expect(taken.indexOf(false)).toBe(63);
    inbox.receive(published('LONG', 1, 0), true);
    expect(inbox.receive(published('a', 1, 1, payload), false)).toBe(true);
  });
});
