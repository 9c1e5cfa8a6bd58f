// @module-tag slow
import { expect, it } from 'vitest';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { Nodes } from '../node/test-nodes.ts';
import { groupSeenBy, STRONG, StrongClient, votersSeenBy } from './strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3', 'n4'];

it('serves clients of a node that becomes a voter again while the leader stays', () => {
  const nodes = new Nodes({ keyspaces: [EVENTUAL, STRONG] }).bootstrap(4, 8_000);
  const { leader, term } = groupSeenBy(nodes, 'n1');
  const returning = votersSeenBy(nodes, 'n1').find(name => name !== leader)!;
  const spare = NAMES.find(name => !votersSeenBy(nodes, 'n1').includes(name))!;
  const before = new StrongClient(nodes, returning);
  for (let i = 1; i <= 10; i++) expect(before.call('INCR n')).toBe(`:${i}\r\n`);
  // Each is replaced by the other while it is partitioned.
  for (const away of [returning, spare]) {
    nodes.lost = ({ from, to }) => from === away || to === away;
    nodes.advance(20_000);
    expect(votersSeenBy(nodes, leader!)).not.toContain(away);
    nodes.lost = () => false;
    nodes.advance(5_000);
  }
  expect(votersSeenBy(nodes, leader!)).toContain(returning);
  expect(groupSeenBy(nodes, leader!)).toMatchObject({ leader, term });
  const client = new StrongClient(nodes, returning);
  for (let i = 11; i <= 20; i++) expect(client.call('INCR n')).toBe(`:${i}\r\n`);
});
