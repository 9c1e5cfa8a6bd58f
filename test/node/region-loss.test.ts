import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../dynamo/test-network.ts';
import { ON_DISK, STRONG } from '../strong/strong-nodes.ts';
import { LONG_ONLY, SLOW } from '../support/long.ts';
import { Client } from './linked-nodes.ts';
import { storeOf } from './nodes-with-disks.ts';
import { RegionNodes } from './region-nodes.ts';

const LOCAL: KeyspacePolicy = { ...EVENTUAL, read: 'local-one', write: 'local-one' };
const IN_MEMORY: Partial<NodeOptions> = { keyspaces: [LOCAL, QUORUM, MIRROR, STRONG], collector: { intervalMs: 500 } };
const DURABLE: Partial<NodeOptions> = { ...IN_MEMORY, keyspaces: [{ ...LOCAL, durability: 'sync' }, ON_DISK] };
const LOST =
  'writes that the region acknowledged at local levels, at ONE or in mirror keyspaces and had not yet sent are lost';
const REMOVED =
  'its region, a, was removed from the cluster while it was unreachable: restart it to rejoin without its data';

/** Cuts a region off, until each side considers the other dead. */
function cutOff(nodes: RegionNodes, region: string): RegionNodes {
  nodes.cut(region);
  const names = [...nodes.nodes.keys()];
  const inside = names.filter(name => name.startsWith(region));
  const isDead = (name: string, to: string) => /dead|unknown/.test(nodes.node(to).member.memberOf(name)!.status);
  nodes.until(() => inside.every(a => names.every(b => inside.includes(b) || (isDead(a, b) && isDead(b, a)))));
  return nodes;
}

describe('A region that is away', () => {
  const horizon = (keyspace: KeyspacePolicy) => ({
    keyspaces: [{ ...keyspace, maxMemoryBytes: 1 << 16 }],
    tombstoneHorizonMs: 3_000,
  });

  /** Sets keys that soon expire. @returns the first error. */
  function fillWithTombstones(nodes: RegionNodes): string {
    const client = new Client(nodes, 'a1');
    for (let i = 0; ; i++) {
      const reply = client.call(`SET session:${i} v PX 10`);
      if (reply !== '+OK') return reply;
      if (i % 50 === 0) nodes.advance(100);
    }
  }

  it('stays a member beyond the horizon even if it has one node, and the errors name the remedy', SLOW, () => {
    const nodes = cutOff(new RegionNodes('a1 a2 b1', horizon(LOCAL)).form(), 'b');
    nodes.call('b1', 'SET only-here v');
    expect(fillWithTombstones(nodes)).toMatch(/until b1 can be reached: .* with COTERIE REGION FORGET b$/);
    nodes.advance(8_000);
    expect(nodes.logged).toContainEqual(expect.stringMatching(/^a1: tombstones are .* COTERIE REGION FORGET b$/));
    nodes.heal('b');
    nodes.form().until(() => nodes.call('a1', 'GET only-here') === '$1 v');
  });

  it.each([
    [1, 'a1 a2 b1 b2'],
    [2, 'a1 a2 b1'],
  ])(
    'returns without one node, which is removed only if its region has other replicas: %i',
    LONG_ONLY,
    (replicas, left) => {
      const nodes = cutOff(new RegionNodes('a1 a2 b1 b2', horizon({ ...LOCAL, replicas })).form(), 'b');
      fillWithTombstones(nodes);
      nodes.advance(8_000);
      nodes.heal('b1');
      nodes.cut('b2');
      nodes.advance(2_500);
      expect(nodes.node('a1').cluster!.topology.epoch).toBe(1);
      nodes.advance(20_000);
      expect(nodes.members('a1')).toBe(left);
    },
  );
});

describe('COTERIE REGION FORGET', () => {
  it('refuses a live region, the last one and an unknown one, and removes a dead one in one epoch', SLOW, () => {
    const nodes = new RegionNodes('a1 a2 b1 b2', IN_MEMORY).form();
    expect(['b', 'a b', 'c', 'b FORCE'].map(words => nodes.call('a1', `COTERIE REGION FORGET ${words}`))).toEqual([
      "-ERR b1 in region b is alive: let the region's nodes leave, or stop them first",
      '-ERR no other region has the data: the last region cannot be forgotten',
      "-ERR unknown region 'c': the regions are a, b",
      "-ERR b1 in region b is alive: let the region's nodes leave, or stop them first",
    ]);
    expect(nodes.call('b1', 'SET k v', 1)).toBe('+OK');
    expect(cutOff(nodes, 'b').call('a2', 'COTERIE REGION FORGET b FORCE')).toBe(`+OK removed b1, b2: ${LOST}`);
    expect(nodes.form('a1 a2').node('a1').cluster!.topology).toMatchObject({ removedAt: 2, epoch: 4 });
    expect([nodes.call('a1', 'GET k', 1), nodes.call('a1', 'SET k v', 3)]).toEqual(['$1 v', '+OK']);
  });

  it('leaves database 3 to the surviving voter, even if the operator bootstraps it on every node', SLOW, () => {
    const nodes = new RegionNodes('a1 a2 b1 b2', IN_MEMORY).form();
    nodes.call('a1', 'SET kept v', 3);
    nodes.advance(1_000);
    cutOff(nodes, 'a');
    expect(nodes.call('b1', 'COTERIE REGION FORGET a FORCE')).toMatch(/BOOTSTRAP 3$/);
    expect(nodes.call('b2', 'COTERIE GROUPS BOOTSTRAP 3')).toBe('+OK');
    expect(nodes.call('b1', 'COTERIE GROUPS BOOTSTRAP 3')).toMatch(/^-ERR the keyspace has a leader, b1/);
    nodes.form('b1 b2');
    expect(nodes.call('b2', 'EXISTS kept', 3)).toBe(':1');
  });

  it('with FORCE replaces the placement group, and the region exits when it returns, and resurrects nothing', () => {
    const nodes = new RegionNodes('a1 a2 b1', IN_MEMORY).form();
    // The nodes compare their clocks before they accept writes.
    nodes.advance(1_000);
    for (const db of [0, 1, 2, 3]) expect(nodes.call('a1', 'MSET kept v deleted v', db)).toBe('+OK');
    nodes.advance(1_000);
    cutOff(nodes, 'a');
    for (const db of [0, 2, 3]) expect(nodes.call('a1', 'SET unsent v', db)).toBe('+OK');
    expect(nodes.call('b1', 'COTERIE REGION FORGET a FORCE')).toBe(
      `+OK removed a1, a2: ${LOST}; database 3 has lost 2 of 3 voters: run COTERIE GROUPS BOOTSTRAP 3`,
    );
    expect(nodes.call('b1', 'COTERIE GROUPS BOOTSTRAP 3')).toBe('+OK');
    nodes.form('b1');
    for (const db of [0, 1, 2, 3]) expect(nodes.call('b1', 'DEL deleted', db)).toBe(':1');
    nodes.heal('a');
    nodes.until(() => nodes.node('a1').member.hasLeft && nodes.node('a2').member.hasLeft);
    expect(nodes.node('a1').member.ringChanges!.droppedBecause).toBe(REMOVED);
    nodes.advance(2_000);
    for (const db of [0, 1, 2, 3]) expect(nodes.call('b1', 'MGET kept deleted unsent', db)).toBe('*3 $1 v $-1 $-1');
  });

  it(
    'with FORCE on two nodes leaves one group, which ignores later epochs of the old one, and survives a restart',
    SLOW,
    () => {
      const nodes = new RegionNodes('a1 a2 a3 b1 b2 b3', DURABLE).form();
      nodes.call('b1', 'SET deleted v');
      nodes.advance(1_000);
      expect(cutOff(nodes, 'a').call('b1', 'COTERIE REGION FORGET a')).toMatch(
        /^-ERR the placement group cannot reach a majority, .*; if the region is lost for good, add the word FORCE$/,
      );
      // The old group goes on, and takes the same epoch numbers that the survivors would.
      nodes.start('a3', { weight: 2 });
      nodes.cut('a');
      nodes.until(() => nodes.node('a1').cluster!.topology.epoch > 1);
      new Client(nodes, 'b3').send('COTERIE REGION FORGET a FORCE');
      expect(nodes.call('b1', 'COTERIE REGION FORGET a FORCE')).toMatch(/^\+OK/);
      nodes.form('b1 b2 b3').call('b2', 'DEL deleted');
      const survivors = ['b1', 'b2', 'b3'];
      nodes.until(() => survivors.every(name => storeOf(nodes.node(name)).store.accounts.tombstoneCount === 0));
      nodes.until(() =>
        survivors.every(name => nodes.node(name).member.ringChanges!.agent.group.configuration?.voters.length === 3),
      );
      nodes.advance(1_200);
      nodes.crash(...survivors);
      for (const name of survivors) nodes.start(name);
      nodes.until(() => ['a1', 'a2', 'a3'].every(name => nodes.node(name).member.hasLeft));
      nodes.advance(1_200);
      expect(nodes.start('a1').storage!.problem?.reason).toBe('a1 is no longer a member of the cluster');
      nodes.crash('a1', 'a2', 'a3');
      nodes.start('a4', { expectNodes: 99 });
      nodes.form('a4 b1 b2 b3');
      for (const name of ['a4', 'b1']) expect(nodes.call(name, 'GET deleted')).toBe('$-1');
    },
  );

  it('on both sides of a partition leaves two clusters that ignore each other, and say so', SLOW, () => {
    const nodes = cutOff(new RegionNodes('a1 a2 b1', IN_MEMORY).form(), 'a');
    expect(nodes.call('a1', 'COTERIE REGION FORGET b')).toMatch(/^\+OK/);
    expect(nodes.call('b1', 'COTERIE REGION FORGET a FORCE')).toMatch(/^\+OK/);
    nodes.heal('a');
    nodes.until(() => nodes.logged.some(line => line.includes('two parts of the cluster have forgotten each other')));
    nodes.form('a1 a2').form('b1');
  });

  it('with FORCE needs every region that is away to be named', SLOW, () => {
    const nodes = cutOff(new RegionNodes('a1 b1 c1', { keyspaces: [LOCAL] }).form(), 'c');
    expect(nodes.call('c1', 'COTERIE REGION FORGET a FORCE')).toBe(
      '-ERR region b cannot be reached either: bring it back, or name it in the same command',
    );
    expect(nodes.call('c1', 'COTERIE REGION FORGET a b FORCE')).toBe(`+OK removed a1, b1: ${LOST}`);
    nodes.form('c1');
  });

  it.each([
    ['merge', /^-ERR no other region has the data/],
    ['pass', /^\+OK removed a1/],
  ])('with FORCE leaves a new region alone only once it has the data: phase %s', SLOW, (phase, reply) => {
    const nodes = new RegionNodes('a1', { keyspaces: [LOCAL, QUORUM], alone: true }).form();
    nodes.call('a1', 'SET k v', 1);
    const b1 = nodes.start('b1', { alone: false, expectNodes: 99 });
    nodes.roundTripMs = 200;
    nodes.until(() => b1.cluster?.topology.change?.phase === phase);
    expect(cutOff(nodes, 'a').call('b1', 'COTERIE REGION FORGET a FORCE')).toMatch(reply);
    if (phase === 'pass') expect(nodes.form('b1').call('b1', 'GET k', 1)).toBe('$1 v');
  });

  it('stops a returning node whose name has joined again meanwhile', SLOW, () => {
    const nodes = new RegionNodes('a1 a2 b1', { keyspaces: [LOCAL] }).form();
    const old = nodes.node('b1');
    cutOff(nodes, 'b').call('a1', 'COTERIE REGION FORGET b');
    nodes.form('a1 a2').start('b1', { expectNodes: 99 });
    old.member.ringChanges!.agent.learn(nodes.form().node('a1').cluster!.topology);
    expect(old.member.unavailableReason).toContain('another node has joined with its name');
  });
});
