import { expect, it } from 'vitest';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { groupSeenBy, ON_DISK, STRONG, StrongClient, threeStrong } from '../strong-nodes.ts';

/** Stops the node gracefully, as the server does. @returns how long it took. */
function stop(nodes: Nodes, name: string): number {
  const fromMs = nodes.nowMs;
  const node = nodes.nodes.get(name)!;
  while (node.prepareShutdown()) nodes.advance(20);
  node.member.leave();
  nodes.crash(name);
  return nodes.nowMs - fromMs;
}

it('A leader that stops gracefully transfers leadership first, so clients hardly wait', () => {
  const nodes = threeStrong(ON_DISK);
  const leader = groupSeenBy(nodes, 'n1').leader!;
  const others = ['n1', 'n2', 'n3'].filter(name => name !== leader).map(name => new StrongClient(nodes, name));
  for (const client of others) client.send('INCR n');
  expect(stop(nodes, leader)).toBeLessThan(200);
  for (const client of others) client.send('INCR n');
  nodes.advance(200);
  const replies = others.map(client => client.replies()).join('');
  expect(replies.match(/\d+/g)!.map(Number).sort()).toEqual([1, 2, 3, 4]);
});

it('A leader that leaves the cluster transfers leadership first', SLOW, () => {
  const names = ['n1', 'n2', 'n3', 'n4'];
  const nodes = new Nodes({ keyspaces: [EVENTUAL, STRONG] }).bootstrap(4, 8_000);
  const leader = groupSeenBy(nodes, 'n1').leader!;
  const client = new StrongClient(nodes, names.find(name => name !== leader)!);
  nodes.nodes.get(leader)!.member.ringChanges!.leave(leader, () => {});
  let i = 0;
  while (!nodes.nodes.get(leader)!.member.hasLeft) expect(client.call('INCR n')).toBe(`:${++i}\r\n`);
});

it('A node does not wait for another leader if there can be none', () => {
  const nodes = threeStrong();
  const leader = groupSeenBy(nodes, 'n1').leader!;
  for (const name of ['n1', 'n2', 'n3']) if (name !== leader) stop(nodes, name);
  expect(stop(nodes, leader)).toBe(0);
});
