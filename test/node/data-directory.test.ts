import { describe, expect, it } from 'vitest';
import type { Node } from '../../src/node/node.ts';
import { DEFAULT_DISK } from '../../src/node/options/node-options.ts';
import { SLOW } from '../support/long.ts';
import { ALONE, alone, restart, run, storeOf } from './nodes-with-disks.ts';
import { client, type Nodes, STORE } from './test-nodes.ts';

describe('A data directory', () => {
  it('can be used only under the name of the node that it belongs to, and the error names it', () => {
    const nodes = alone();
    nodes.advance(2_000);
    nodes.kill('n1');
    nodes.drives.set('n2', nodes.drives.get('n1')!);
    const other = nodes.add('n2', ALONE);
    nodes.advance(100);
    expect(other.storage!.problem).toEqual({
      found: 'unusable',
      reason:
        'the data directory belongs to n1, not to n2: to continue as n1, start with --name n1 (COTERIE_NAME=n1); for a new node, choose an empty data-dir',
    });
  });

  it('of version 0.1.0, which does not state the tokens of a member, keeps its ring of 4,096', () => {
    const nodes = alone();
    nodes.kill('n1');
    const { entries } = nodes.drives.get('n1')!.store(STORE);
    for (const key of ['\x01\x01', '\x01\x05']) {
      const { tokens, ...identity } = JSON.parse(Buffer.from(entries.get(key)!.value).toString());
      expect(tokens).toBe(256);
      const value = Buffer.from(JSON.stringify(identity));
      entries.set(key, { value, isDamaged: false });
    }
    const again = nodes.add('n1', ALONE);
    nodes.advance(300);
    expect(again.cluster!.ring.tokensOf('n1')).toHaveLength(4_096);
    nodes.add('n2', { ...ALONE, alone: false });
    nodes.link('n1', 'n2');
    nodes.advance(15_000);
    expect(nodes.nodes.get('n2')!.cluster!.ring.tokensOf('n2')).toHaveLength(4_096);
  });

  it.each(['node', 'owner'])('of version 0.8.0 may name its node in the field `%s`', field => {
    const nodes = alone();
    nodes.kill('n1');
    const { entries } = nodes.drives.get('n1')!.store(STORE);
    for (const key of ['\x01\x01', '\x01\x05']) {
      const identity = JSON.parse(Buffer.from(entries.get(key)!.value).toString());
      const value = Buffer.from(JSON.stringify({ ...identity, name: 'a later version', [field]: 'n1' }));
      entries.set(key, { value, isDamaged: false });
    }
    const again = nodes.add('n1', ALONE);
    nodes.advance(300);
    expect([again.storage!.problem, again.cluster?.peers.length]).toEqual([undefined, 1]);
  });

  it('names its cluster twice, and is set aside if neither entry can be read', () => {
    const nodes = alone();
    run(nodes, nodes.nodes.get('n1')!, 'SET a 1');
    const identities = ['\x01\x01', '\x01\x05'];
    nodes.kill('n1');
    nodes.drives.get('n1')!.store(STORE).damage(identities[0]!);
    const again = nodes.add('n1', ALONE);
    nodes.advance(300);
    expect(run(nodes, again, 'GET a')).toBe('$1\r\n1\r\n');
    nodes.kill('n1');
    const store = nodes.drives.get('n1')!.store(STORE);
    for (const key of identities) if (store.entries.has(key)) store.damage(key);
    const unusable = nodes.add('n1', ALONE);
    nodes.advance(300);
    expect(unusable.storage!.problem).toEqual({
      found: 'corrupt',
      reason: 'its cluster identity is unreadable',
    });
  });

  it.each([
    ['', false],
    [', even if the entry that says so is damaged', true],
  ])('is set aside if another process has replaced the node%s', (_, isDamaged) => {
    const nodes = alone();
    const n1 = nodes.nodes.get('n1')!;
    n1.storage!.persistSuperseded();
    nodes.advance(100);
    nodes.kill('n1');
    if (isDamaged) nodes.drives.get('n1')!.store(STORE).damage('\x01\x04');
    const again = nodes.add('n1', ALONE);
    nodes.advance(100);
    expect(again.storage!.problem).toEqual({
      found: 'obsolete',
      reason: 'another process has replaced n1',
    });
  });

  it.each(['lost entries', 'a damaged setting'])('with %s is left unchanged if it is the only copy', damage => {
    const nodes = alone();
    run(nodes, nodes.nodes.get('n1')!, 'ACL SETUSER ann on >secret');
    nodes.advance(2_000);
    nodes.kill('n1');
    const store = nodes.drives.get('n1')!.store(STORE);
    if (damage === 'lost entries') store.lost = 'something is gone';
    else store.damage([...store.entries.keys()].find(key => key.startsWith('\x01\x09'))!);
    const before = new Map(store.entries);
    const again = nodes.add('n1', { ...ALONE, disk: { ...DEFAULT_DISK, salvages: false } });
    nodes.advance(100);
    again.storage!.close(() => {});
    nodes.advance(100);
    expect(again.storage!.problem?.found).toBe('irreplaceable');
    expect(store.entries).toEqual(before);
  });

  it('with lost entries is salvaged on request if no other node has the data', () => {
    const nodes = alone();
    run(nodes, nodes.nodes.get('n1')!, 'SET a 1');
    nodes.kill('n1');
    nodes.drives.get('n1')!.store(STORE).lost = 'something is gone';
    const again = nodes.add('n1', ALONE);
    nodes.advance(100);
    expect(run(nodes, again, 'GET a')).toBe('$1\r\n1\r\n');
    expect(nodes.logged).toContain(
      'n1: the data directory has lost entries: it is used, because no other node has the data',
    );
  });

  it.each([
    ['merge', undefined],
    ['pass', { found: 'corrupt', reason: 'something is gone', formerCluster: [] }],
  ])('with lost entries is used while another node joins, until the cutover (%s)', (phase, trouble) => {
    const nodes = alone();
    const n1 = nodes.nodes.get('n1')!;
    run(nodes, n1, 'SET a 1');
    nodes.add('n2', { ...ALONE, alone: false });
    nodes.link('n1', 'n2');
    while (n1.cluster!.topology.change?.phase !== phase) nodes.advance(20);
    n1.storage!.retryUntilDurable(() => {});
    nodes.advance(20);
    expect(n1.cluster!.topology.change?.phase).toBe(phase);
    nodes.kill('n1');
    nodes.drives.get('n1')!.store(STORE).lost = 'something is gone';
    const again = nodes.add('n1', ALONE);
    nodes.advance(100);
    expect(again.storage!.problem).toEqual(trouble);
  });

  it('that has lost the log of the placement group does not keep others from joining', () => {
    const nodes = alone();
    nodes.kill('n1');
    nodes.drives.get('n1')!.store(STORE).lost = 'something is gone';
    const again = nodes.add('n1', ALONE);
    nodes.advance(100);
    const n2 = nodes.add('n2', { ...ALONE, alone: false });
    nodes.link('n1', 'n2');
    nodes.advance(10_000);
    expect([again, n2].map(node => node.member.ringChanges?.ringStatusOf('n2'))).toEqual(['member', 'member']);
    expect(again.member.ringChanges!.agent.group.topology).toEqual(again.cluster!.topology);
  });

  it(
    'records a joining node before that node gets any data, so a key that is deleted after a restart stays deleted',
    SLOW,
    () => {
      const nodes = alone();
      run(nodes, nodes.nodes.get('n1')!, 'SET k v');
      const n2 = nodes.add('n2', { ...ALONE, alone: false });
      nodes.link('n1', 'n2');
      while (n2.cluster === undefined || storeOf(n2).store.accounts.keyCount === 0) nodes.advance(20);
      n2.linkDown('n1');
      const n1 = restart(nodes, 'n1');
      nodes.advance(20);
      const { execute, output } = client(n1);
      execute('DEL k');
      nodes.link('n1', 'n2');
      nodes.advance(10_000);
      expect(output()).toBe(':1\r\n');
      expect(run(nodes, n1, 'EXISTS k')).toBe(':0\r\n');
    },
  );

  /**
   * n1 bootstraps a cluster, the others join, and then n1 loses everything that its disk has about them. @returns the
   * next process of n1, before it has a link to another node.
   */
  function forgetful(nodes: Nodes, others: readonly string[]): Node {
    nodes.kill('n1');
    const before = new Map(nodes.drives.get('n1')!.store(STORE).entries);
    const n1 = nodes.add('n1', ALONE);
    nodes.advance(100);
    for (const [i, name] of others.entries()) {
      nodes.add(name, { ...ALONE, alone: false });
      for (const other of ['n1', ...others.slice(0, i)]) nodes.link(other, name);
      nodes.advance(10_000);
      expect(n1.member.ringChanges!.ringStatusOf(name)).toBe('member');
    }
    nodes.kill('n1');
    for (const name of others) nodes.nodes.get(name)!.linkDown('n1');
    const store = nodes.drives.get('n1')!.store(STORE);
    store.entries.clear();
    for (const [key, entry] of before) store.entries.set(key, entry);
    store.lost = 'something is gone';
    const again = nodes.add('n1', ALONE);
    nodes.advance(100);
    expect(again.cluster!.peers).toHaveLength(1);
    return again;
  }

  it('that has lost the entry of a later member does not remove that member from the cluster', () => {
    const nodes = alone();
    const again = forgetful(nodes, ['n2']);
    nodes.link('n1', 'n2');
    nodes.advance(10_000);
    expect(again.cluster!.topology).toEqual(nodes.nodes.get('n2')!.cluster!.topology);
    expect(['n1', 'n2'].map(name => again.member.ringChanges!.ringStatusOf(name))).toEqual(['member', 'member']);
  });

  it.each([
    ['at once', 0],
    ['after another restart', 1],
  ])(
    'that has lost the entries of later members brings its node back into their placement group, not into one of its own (%s)',
    SLOW,
    (_, starts) => {
      const nodes = alone();
      forgetful(nodes, ['n2', 'n3']);
      for (let i = 0; i < starts; i++) restart(nodes, 'n1');
      nodes.advance(2_000);
      for (const name of ['n2', 'n3']) nodes.link('n1', name);
      nodes.advance(20_000);
      const all = ['n1', 'n2', 'n3'].map(name => nodes.nodes.get(name)!);
      const groups = all.map(node => node.member.ringChanges!.agent.group);
      expect(groups.map(({ topology }) => topology)).toEqual(all.map(() => all[1]!.cluster!.topology));
      expect(groups.map(({ configuration }) => configuration!.voters)).toEqual(
        groups.map(() => expect.arrayContaining(all.map(({ actor }) => actor))),
      );
      expect(groups.filter(({ leads }) => leads)).toHaveLength(1);
    },
  );
});
