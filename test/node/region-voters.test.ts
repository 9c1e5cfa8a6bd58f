import { describe, expect, it } from 'vitest';
import { OutgoingSnapshots } from '../../src/strong/member/snapshot/outgoing-snapshots.ts';
import { groupSeenBy, STRONG, votersSeenBy } from '../strong/strong-nodes.ts';
import { LONG_ONLY, SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { Client } from './linked-nodes.ts';
import { RegionNodes } from './region-nodes.ts';

const ledFrom = (leaderRegion: string) => ({ keyspaces: [{ ...STRONG, leaderRegion }] });

/** The regions of the voters of the strong keyspace and of the placement group. */
function voterRegions(nodes: RegionNodes, seenBy: string): string {
  const placement = nodes.node(seenBy).member.ringChanges!.agent.group.configuration!.voters;
  const regions = (names: readonly string[]) => names.map(name => name[0]).sort();
  return `${regions(votersSeenBy(nodes, seenBy)).join('')} ${regions(placement).join('')}`;
}

const leaderRegion = (nodes: RegionNodes) => groupSeenBy(nodes, 'a1').leader?.[0];

describe('leader-region', () => {
  it('moves the leader to a voter there after 30 s, and fails no command', () => {
    const nodes = new RegionNodes('a1 a2', ledFrom('b')).form();
    nodes.roundTripMs = 200;
    nodes.start('b1', { expectNodes: 99 });
    nodes.form().until(() => votersSeenBy(nodes, 'a1').includes('b1'));
    const startMs = nodes.nowMs;
    const client = new Client(nodes, 'a1');
    client.call('SELECT 3');
    for (let count = 1; nodes.nowMs < startMs + 38_000; count++) {
      expect(client.call('INCR n')).toBe(`:${count}`);
      if (nodes.nowMs < startMs + 29_000) expect(leaderRegion(nodes)).toBe('a');
      nodes.advance(100);
    }
    expect(leaderRegion(nodes)).toBe('b');
  });

  it('does not move a leader that is sending a snapshot', SLOW, () => {
    plant(OutgoingSnapshots.prototype, 'isSending', { get: () => true });
    const nodes = new RegionNodes('a1 a2', ledFrom('b')).form();
    nodes.start('b1', { expectNodes: 99 });
    nodes.form().until(() => votersSeenBy(nodes, 'a1').includes('b1'));
    nodes.advance(38_000);
    expect(leaderRegion(nodes)).toBe('a');
  });

  it('gives that one of two regions the majority of both groups, so that it outlives the other', LONG_ONLY, () => {
    const nodes = new RegionNodes('a1 a2 a3 b1 b2 b3', ledFrom('b')).form();
    nodes.until(() => voterRegions(nodes, 'b1') === 'abb aabbb');
    nodes.cut('a');
    nodes.advance(15_000);
    expect([voterRegions(nodes, 'b1'), nodes.call('b3', 'SET k v', 3)]).toEqual(['abb aabbb', '+OK']);
  });

  it('waits for 30 s without an interruption', LONG_ONLY, () => {
    const nodes = new RegionNodes('a1 a2', ledFrom('b')).form();
    nodes.start('b1', { expectNodes: 99 });
    nodes.form().advance(20_000);
    nodes.cut('b');
    nodes.advance(4_500);
    nodes.heal('b');
    nodes.advance(25_000);
    expect(leaderRegion(nodes)).toBe('a');
    nodes.until(() => leaderRegion(nodes) === 'b');
  });

  it.each([
    ['nodes disagree', (name: string) => (name[0] === 'a' ? 'b' : 'a')],
    ['it names no region', () => 'c'],
  ])('is ignored with a warning if %s', LONG_ONLY, (_, settingOf) => {
    const nodes = new RegionNodes('', { expectNodes: 4 });
    for (const name of ['a1', 'a2', 'b1', 'b2']) nodes.start(name, ledFrom(settingOf(name)));
    nodes.form().advance(5_000);
    const { term, commit } = groupSeenBy(nodes, 'a1');
    nodes.advance(40_000);
    expect(groupSeenBy(nodes, 'a1')).toMatchObject({ term, commit });
    expect(voterRegions(nodes, 'a1')).toBe('aab aab');
    expect(nodes.logged.filter(line => line.includes('leader-region is ignored'))).toHaveLength(1);
  });
});

describe('With three regions', () => {
  it('each keeps its voters while it is away, and a strong keyspace outlives the loss of any', SLOW, () => {
    const nodes = new RegionNodes('a1 a2 b1 b2 c1 c2', { keyspaces: [STRONG] }).form();
    for (const [away, here] of ['ca', 'ab', 'bc']) {
      nodes.cut(away!);
      nodes.advance(12_000);
      expect([voterRegions(nodes, `${here}1`), nodes.call(`${here}2`, 'SET k v', 3)]).toEqual(['abc aabbc', '+OK']);
      nodes.heal(away!);
      nodes.form();
    }
  });
});
