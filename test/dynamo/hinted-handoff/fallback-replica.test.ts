import { expect, it } from 'vitest';
import { CrdtNodes, plain } from '../../records/crdt/crdt-nodes.ts';
import { EVENTUAL, QUORUM } from '../test-network.ts';

it('COTERIE EXPLAIN lists a fallback replica while it holds the key', () => {
  const nodes = new CrdtNodes(4, { keyspaces: [EVENTUAL, { ...QUORUM, replicas: 2, sloppy: true }] });
  const explain = (name: string): string => plain(nodes.at(name, 1).call('COTERIE EXPLAIN k'));
  const listedBy = (name: string): readonly string[] => explain(name).match(/(?<=node )n\d/g)!;
  const owners = listedBy('n1');
  expect(owners).toHaveLength(2);
  const [up, down] = owners as [string, string];
  nodes.disconnect(down);
  expect(nodes.at(up, 1).call('SET k v')).toBe('+OK');
  expect(listedBy(up)).toHaveLength(3);
  expect(explain(up)).toMatch(new RegExp(`node ${listedBy(up)[2]} status value .* hints-for ${down} fallback yes$`));
  nodes.connect(down);
  nodes.advance(3_000);
  expect(listedBy(up)).toEqual(owners);
});
