import { describe, expect, it } from 'vitest';
import { FaultInjector } from '../../../src/node/member/fault-injection.ts';
import { leaderlessOf } from '../../../src/sim/checkers/stored-keyspace.ts';
import { Nodes, three } from '../test-nodes.ts';

function statuses(nodes: Nodes, seenBy: string): Record<string, string | undefined> {
  const node = nodes.nodes.get(seenBy)!;
  const others = ['n1', 'n2', 'n3'].filter(name => name !== seenBy);
  return Object.fromEntries(others.map(name => [name, node.member.memberOf(name)?.status]));
}

describe('A fault command', () => {
  it('isolates a node until it is undone, and then the node gets the writes that it has missed', () => {
    const nodes = three();
    expect(nodes.run('n1', 1_000, 'COTERIE NODE DOWN n2')).toBe('+OK\r\n');
    nodes.advance(20_000);
    expect(statuses(nodes, 'n1')).toEqual({ n2: 'dead', n3: 'alive' });
    expect(statuses(nodes, 'n3')).toEqual({ n1: 'alive', n2: 'dead' });
    expect(statuses(nodes, 'n2')).toEqual({ n1: 'dead', n3: 'dead' });
    expect(nodes.run('n1', 1_000, 'SELECT 1', 'SET k v')).toBe('+OK\r\n+OK\r\n');
    expect(nodes.run('n2', 1_000, 'SELECT 1', 'GET k')).toMatch(/^\+OK\r\n-UNAVAILABLE /);
    expect(nodes.run('n3', 1_000, 'COTERIE NODES')).toContain('held-down');
    expect(nodes.run('n3', 1_000, 'COTERIE NODE UP n2')).toBe('+OK\r\n');
    nodes.advance(20_000);
    for (const name of ['n1', 'n2', 'n3']) expect(Object.values(statuses(nodes, name))).toEqual(['alive', 'alive']);
    expect(nodes.run('n2', 1_000, 'SELECT 1', 'GET k', 'COTERIE CONVERGED')).toBe('+OK\r\n$1\r\nv\r\n:0\r\n');
  });

  it('can be undone on the isolated node', () => {
    const nodes = three();
    nodes.run('n1', 1_000, 'COTERIE NODE DOWN n2');
    nodes.advance(20_000);
    nodes.run('n2', 1_000, 'COTERIE NODE UP n2');
    nodes.advance(20_000);
    for (const name of ['n1', 'n2', 'n3']) expect(Object.values(statuses(nodes, name))).toEqual(['alive', 'alive']);
  });

  it('that cuts a link leaves both nodes alive, because the third node reaches both', () => {
    const nodes = three();
    nodes.run('n2', 1_000, 'COTERIE LINK DOWN n3 n1');
    nodes.advance(20_000);
    expect(nodes.nodes.get('n1')!.cluster!.peerOf('n3')!.linked).toBe(false);
    expect(nodes.nodes.get('n3')!.cluster!.peerOf('n1')!.linked).toBe(false);
    expect(nodes.nodes.get('n1')!.cluster!.peerOf('n2')!.linked).toBe(true);
    expect(statuses(nodes, 'n1')).toEqual({ n2: 'alive', n3: 'alive' });
    nodes.run('n1', 1_000, 'COTERIE LINK UP n1 n3');
    expect(nodes.nodes.get('n3')!.cluster!.peerOf('n1')!.linked).toBe(true);
  });

  it('reaches a node whose link comes up later', () => {
    const nodes = three();
    nodes.lost = envelope => envelope.from === 'n3' || envelope.to === 'n3';
    nodes.run('n1', 1_000, 'COTERIE NODE DOWN n2');
    nodes.lost = () => false;
    const [n2, n3] = ['n2', 'n3'].map(name => nodes.nodes.get(name)!);
    expect(n3!.cluster!.peerOf('n2')!.linked).toBe(true);
    nodes.nodes.get('n1')!.linkUp(n3!.member.identity());
    nodes.settle();
    expect(n3!.cluster!.peerOf('n2')!.linked).toBe(false);
    expect(n2!.cluster!.peerOf('n3')!.linked).toBe(false);
  });
});

describe('A node that is to be isolated', () => {
  it('ignores records and gossip of nodes that do not know of the fault command yet', () => {
    const nodes = three();
    nodes.lost = envelope => envelope.from === 'n2';
    nodes.run('n2', 1_000, 'COTERIE NODE DOWN n2');
    const [n1, n2] = ['n1', 'n2'].map(name => nodes.nodes.get(name)!);
    expect(n1!.cluster!.peerOf('n2')!.linked).toBe(true);
    nodes.run('n1', 1_000, 'SET k v');
    const { store } = leaderlessOf(n2!)!.keyspaces.get(0)!;
    expect(store.accounts.keyCount).toBe(0);
    const before = n2!.member.memberOf('n1')!;
    n1!.cluster!.beginRebuild();
    nodes.lost = envelope => envelope.from === 'n2' || envelope.to === 'n3';
    nodes.advance(300);
    expect(n1!.member.memberOf('n1')!.incarnation).toBeGreaterThan(before.incarnation);
    expect(n2!.member.memberOf('n1')!.incarnation).toBe(before.incarnation);
  });

  it('ignores the fault command if its fault-commands setting is off', () => {
    const nodes = new Nodes(name => ({ faultCommands: name !== 'n3' })).bootstrap();
    nodes.run('n1', 1_000, 'COTERIE NODE DOWN n3');
    expect(nodes.nodes.get('n1')!.member.faults.activeCount).toBe(1);
    expect(nodes.nodes.get('n3')!.member.faults.activeCount).toBe(0);
    expect(nodes.run('n3', 1_000, 'COTERIE NODE DOWN n1')).toMatch(/^-ERR fault commands are disabled/);
  });
});

describe('Injected faults', () => {
  function injectorOfN1(): FaultInjector {
    const injector = new FaultInjector('n1');
    injector.setMembers(new Set(['n1', 'n2', 'n3']));
    return injector;
  }

  it('have the same effect in any order of arrival: the later one counts, and of two at one time the one that causes a fault', () => {
    const orders = [
      { about: ['n2'], down: true, atMs: 5 },
      { about: ['n2'], down: false, atMs: 6 },
      { about: ['n1', 'n3'], down: false, atMs: 7 },
      { about: ['n1', 'n3'], down: true, atMs: 7 },
    ];
    for (const arrival of [orders, [...orders].reverse()]) {
      const injector = injectorOfN1();
      for (const order of arrival) injector.merge({ orders: [order] });
      expect([injector.isCut('n2'), injector.isCut('n3'), injector.activeCount]).toEqual([false, true, 1]);
    }
  });

  it('get a later time than all known ones, whatever the clock, and only those about members are kept', () => {
    const injector = injectorOfN1();
    injector.merge({ orders: [{ about: ['n2'], down: true, atMs: 9_000 }] });
    injector.issue(['n2'], false, 100);
    expect([injector.isDown('n2'), injector.message.orders[0]!.atMs]).toEqual([false, 9_001]);
    expect(injector.merge({ orders: [{ about: ['x'], down: true, atMs: 1 }] })).toBe(false);
    expect(injector.message.orders).toHaveLength(1);
  });

  it('that arrive before the members are known are limited, and those about other nodes are deleted afterwards', () => {
    const injector = new FaultInjector('n1');
    for (const name of ['n2', ...Array.from({ length: 2_000 }, (_, i) => `x${i}`)])
      injector.merge({ orders: [{ about: [name], down: true, atMs: 1 }] });
    expect([injector.isCut('n2'), injector.message.orders.length]).toEqual([true, 1024]);
    injector.setMembers(new Set(['n1', 'n2', 'n3']));
    expect(injector.message.orders).toEqual([{ about: ['n2'], down: true, atMs: 1 }]);
  });
});
