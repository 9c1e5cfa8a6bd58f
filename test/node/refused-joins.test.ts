import { describe, expect, it, vi } from 'vitest';
import { regionLimitOf } from '../../src/cluster/topology/region-rules.ts';
import type { PeerIdentity } from '../../src/lib/ports/outbox.ts';
import { SLOW } from '../support/long.ts';
import { Nodes, three } from './test-nodes.ts';

/** A non-member process that sends nothing but its identity. */
function stranger(name: string, host: string): PeerIdentity {
  const at = { host, port: 1 };
  return { name, actor: `${name}.${host}`, clusterId: '', bus: at, client: at, zone: 'z', weight: 1 };
}

describe('The address of a node that may not join', () => {
  it('is dialled until the node has not been heard of for 15 s', SLOW, () => {
    const nodes = three();
    const n1 = nodes.nodes.get('n1')!;
    n1.heard(stranger('x', 'there'));
    nodes.advance(14_000);
    expect(nodes.dialled.get('n1')).toContain('there');
    n1.linkUp(stranger('x', 'there'));
    nodes.advance(60_000);
    expect(nodes.dialled.get('n1')).toContain('there');
    n1.linkDown('x');
    nodes.advance(14_000);
    expect(nodes.dialled.get('n1')).toContain('there');
    nodes.advance(2_000);
    expect([...nodes.dialled.get('n1')!].sort()).toEqual(['n2', 'n3']);
    n1.heard(stranger('x', 'there'));
    expect(nodes.dialled.get('n1')).toContain('there');
  });

  it('is not dialled any more when another process with its name comes from elsewhere', () => {
    const nodes = three();
    const n1 = nodes.nodes.get('n1')!;
    n1.heard(stranger('x', 'there'));
    n1.heard(stranger('x', 'elsewhere'));
    expect([...nodes.dialled.get('n1')!].sort()).toEqual(['elsewhere', 'n2', 'n3']);
  });

  it('is still dialled if a member has it', () => {
    const nodes = three();
    nodes.nodes.get('n1')!.heard(stranger('x', 'n2'));
    nodes.advance(60_000);
    expect([...nodes.dialled.get('n1')!].sort()).toEqual(['n2', 'n3']);
  });
});

describe('The reason why a node may not join', () => {
  /** Sends a join request to a member whose cluster admits no node. */
  function refusing(): (peer: PeerIdentity) => string | undefined {
    const nodes = new Nodes().bootstrap(1, 200);
    const node = nodes.node('n1');
    const ringChanges = node.member.ringChanges!;
    vi.spyOn(ringChanges.agent, 'request').mockImplementation((_, done) => done('no room'));
    return peer => ringChanges.requestJoin(peer, undefined, regionLimitOf([]));
  }

  it('is returned to the requesting process when it retries, and to no later process with its name', () => {
    const ask = refusing();
    const [former, later] = [stranger('x', 'there'), stranger('x', 'elsewhere')];
    expect([ask(former), ask(former)]).toEqual([undefined, 'no room']);
    expect([ask(former), ask(later), ask(later)]).toEqual([undefined, undefined, 'no room']);
  });

  it('is returned, however many others never retried', () => {
    const ask = refusing();
    for (let i = 0; i < 100; i++) ask(stranger(`x${i}`, 'there'));
    expect([ask(stranger('y', 'there')), ask(stranger('y', 'there'))]).toEqual([undefined, 'no room']);
  });
});
