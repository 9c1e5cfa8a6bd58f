import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { shardOf } from '../../../src/strong/member/messages.ts';
import { SLOW } from '../../support/long.ts';
import { MOVES, ShardedNodes } from './sharded-nodes.ts';

/** Four nodes whose shard 1, which has the key `MOVES`, is quiescent. The observer has no member of it. */
function quiescent(policy: Partial<KeyspacePolicy> = {}) {
  const nodes = new ShardedNodes({ shards: 2, ...policy }, 4);
  const on = (name: string) => nodes.keyspaceOf(name).shards.get(1)!;
  const rest = (): void => nodes.advanceUntil(() => nodes.nodes.keys().every(name => on(name).quiescence.isQuiescent));
  rest();
  const [leader = '', follower = ''] = on('n1')
    .view.voters()
    .map(({ name }) => name);
  return { nodes, on, rest, leader, follower, observer: nodes.nodes.keys().find(name => !on(name).hasMember)! };
}

describe('An idle shard', () => {
  it('sends no messages of its own, and still serves every node without an election', SLOW, () => {
    const { nodes, on, rest, leader, follower, observer } = quiescent();
    const { term } = on(leader).group.raft!;
    let messages = 0;
    nodes.lost = ({ bytes }) => {
      if (bytes[0] === MessageType.strong && shardOf(bytes) === 1) messages++;
      return false;
    };
    nodes.advance(5_000);
    expect(messages).toBe(0);
    for (const [i, name] of [observer, follower, leader].entries()) {
      rest();
      expect(on(name).view.reachesLeader).toBe(true);
      expect(nodes.client(name).call(`INCR ${MOVES}`)).toBe(`:${i + 1}`);
      nodes.advance(60);
      expect(on(follower).group.raft!.log.applied).toBe(on(leader).group.raft!.log.last);
    }
    expect(on(leader).group.raft!.term).toBe(term);
  });

  // Each 100 ms of drift is one step. In the last case the clock also passes `max-clock-drift`.
  it.each([
    { skewMs: 1_900, driftMsPerS: 0, entries: 0 },
    { skewMs: -3_600_000, driftMsPerS: 0, entries: 0 },
    { skewMs: 500, driftMsPerS: 4, entries: 1 },
    { skewMs: 1_950, driftMsPerS: 4, entries: 2 },
  ])('logs at most $entries entries in 30 s, at a skew of $skewMs ms and a drift of $driftMsPerS ms/s', SLOW, each => {
    const { nodes, on, leader } = quiescent();
    nodes.client(leader).call(`SET ${MOVES} v EX 100000`);
    nodes.wallOffsetsMs.set(leader, each.skewMs);
    nodes.advance(5_000);
    const { log } = on(leader).group.raft!;
    const first = log.last;
    let activeS = 0;
    for (let s = 1; s <= 30; s++) {
      nodes.wallOffsetsMs.set(leader, each.skewMs + Math.round(s * each.driftMsPerS));
      nodes.advance(1_000);
      if (!on(leader).quiescence.isQuiescent) activeS++;
    }
    expect(log.last - first).toBeLessThanOrEqual(each.entries);
    expect(activeS).toBeLessThanOrEqual(3 * each.entries);
  });

  it('replaces a silent leader within one election timeout, and that steps down', SLOW, () => {
    const { nodes, on, leader, follower } = quiescent();
    const { term } = on(leader).group.raft!;
    nodes.lost = ({ from, to }) => from === leader || to === leader;
    nodes.advance(1_200);
    expect(on(follower).group.raft!.term).toBeGreaterThan(term);
    nodes.advance(1_500);
    expect(on(leader).group.leads).toBe(false);
  });

  it('tells a restarted node its voters', SLOW, () => {
    const { nodes, observer } = quiescent({ durability: 'sync' });
    nodes.kill(observer);
    nodes.bringBack(observer);
    expect(nodes.client(observer).call(`INCR ${MOVES}`)).toBe(':1');
  });

  it('expires its keys', SLOW, () => {
    const { nodes, rest } = quiescent();
    nodes.client('n1', `SET ${MOVES} v PX 4000`);
    rest();
    expect(nodes.recordCount(0)).toBe(3);
    nodes.advance(2_500);
    expect(nodes.recordCount(0)).toBe(0);
  });

  it('lets its lease expire, and keeps the next one while clients read', SLOW, () => {
    const { nodes, on, leader } = quiescent({ reads: 'local' });
    const before = on(leader).reads.localCount;
    for (let i = 0; i < 6; i++) {
      nodes.advance(1_000);
      nodes.client(leader, `GET ${MOVES}`);
      expect(on(leader).reads.localCount - before).toBe(i);
    }
  });
});
