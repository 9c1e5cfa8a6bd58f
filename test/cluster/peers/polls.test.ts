import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import { awaitReachable, type Poll, Polls } from '../../../src/cluster/peers/polls.ts';

/** A poll of a, b and c with the number 7. Requests to the `unlinked` members cannot be sent. */
function poll(rules: Partial<Poll<string>>, unlinked: readonly string[] = []) {
  const [a, b, c] = ['a', 'b', 'c'].map(name => new Peer(name, false)) as [Peer, Peer, Peer];
  for (const peer of [a, b, c]) peer.linked = !unlinked.includes(peer.name);
  let nowMs = 0;
  const polls = new Polls<string>({ clock: { monotonicMs: () => nowMs, wallMs: () => 0 }, firstId: 7 });
  const asked: string[] = [];
  const taken: string[] = [];
  const ends: (string | undefined)[] = [];
  polls.begin({
    members: [a, b, c],
    timeoutMs: 1_000,
    send: ({ name, linked }) => linked && asked.push(name) > 0,
    onResponse: answer => taken.push(answer),
    done: failure => ends.push(failure),
    ...rules,
  });
  const tickAt = (ms: number): void => {
    nowMs = ms;
    polls.tick();
  };
  return { polls, a, b, c, asked, taken, ends, tickAt };
}

describe('A poll', () => {
  it('ends when each member has responded, and ignores duplicates, non-members and other poll numbers', () => {
    const { polls, a, b, c, taken, ends } = poll({});
    for (const peer of [a, a, b, new Peer('d', false)]) polls.receive(peer, 7, peer.name);
    polls.receive(c, 8, 'other');
    expect(ends).toEqual([]);
    polls.receive(c, 7, 'c');
    expect([taken, ends, polls.size]).toEqual([['a', 'b', 'c'], [undefined], 0]);
  });

  it('retries with unresponsive members, and names them when it times out', () => {
    const { polls, b, asked, ends, tickAt } = poll({ resendMs: 600 });
    polls.receive(b, 7, 'b');
    for (const ms of [599, 600, 999]) tickAt(ms);
    expect([asked, ends]).toEqual([['a', 'b', 'c', 'a', 'c'], []]);
    tickAt(1_000);
    expect(ends).toEqual(['a, c did not answer in 1000 ms']);
  });

  it('that needs all links fails at the first member without one', () => {
    const { asked, ends } = poll({ needsAllLinks: true }, ['b']);
    expect([asked, ends]).toEqual([['a'], ['b cannot be reached']]);
  });

  it('is aborted once, and only if it is affected', () => {
    const { polls, a, b, ends } = poll({});
    polls.receive(a, 7, 'a');
    for (const peer of [a, b, b]) polls.abort(peer.name, (_, silent) => silent.has(peer));
    expect(ends).toEqual(['b']);
  });

  it('of reachable members waits while chunks arrive, but not for a member that was not queried or has died', () => {
    const { polls, a, c, ends, tickAt } = poll({ ...awaitReachable(1_000), isComplete: chunk => chunk === 'last' }, [
      'b',
    ]);
    tickAt(900);
    polls.receive(a, 7, 'first');
    c.alive = false;
    tickAt(1_800);
    expect(ends).toEqual([]);
    polls.receive(a, 7, 'last');
    expect(ends).toEqual([undefined]);
  });
});
