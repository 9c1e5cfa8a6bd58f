// @module-tag slow
import { describe, expect, it } from 'vitest';
import { STRONG, StrongClient } from '../strong/strong-nodes.ts';
import { Nodes } from './test-nodes.ts';

const ZONES: Readonly<Record<string, string>> = { n1: 'a', n2: 'a', n3: 'b', n4: 'b', n5: 'c', n6: 'c', n7: 'a' };
const NAMES = Object.keys(ZONES);

function heal(nodes: Nodes): void {
  nodes.lost = () => false;
  for (const a of NAMES) for (const b of NAMES) if (a < b) nodes.link(a, b);
  nodes.advance(10_000);
}

function cutOff(nodes: Nodes, zone: string): void {
  nodes.lost = ({ from, to }) => (ZONES[from] === zone) !== (ZONES[to] === zone);
  nodes.advance(25_000);
}

/** The zones of the voters of the strong group and of the placement group. */
function voterZones(nodes: Nodes): readonly string[] {
  const node = nodes.nodes.get('n1')!;
  const strong = node.server.groups()[0]!.members.filter(({ isVoter }) => isVoter);
  const placement = node.member.ringChanges!.agent.group.configuration!.voters;
  return [strong.map(({ node }) => node), placement.map(id => id.split('.')[0]!)].map(names =>
    names
      .map(name => ZONES[name])
      .sort()
      .join(''),
  );
}

describe('After a zone was partitioned', () => {
  it('the voters of all groups spread again, so that the cluster survives the loss of another zone', () => {
    const nodes = new Nodes();
    for (const name of NAMES) nodes.add(name, { keyspaces: [STRONG], expectNodes: NAMES.length, zone: ZONES[name]! });
    heal(nodes);
    expect(voterZones(nodes)).toEqual(['abc', 'aabbc']);
    expect(new StrongClient(nodes, 'n1').call('SET k v')).toBe('+OK\r\n');
    cutOff(nodes, 'c');
    expect(voterZones(nodes)).toEqual(['aab', 'aaabb']);
    heal(nodes);
    expect(voterZones(nodes)).toEqual(['abc', 'aabbc']);
    cutOff(nodes, 'a');
    expect(new StrongClient(nodes, 'n3').call('GET k')).toBe('$1\r\nv\r\n');
  });
});
