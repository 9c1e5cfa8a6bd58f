import { describe, expect, it } from 'vitest';
import { isRetryable } from '../../src/cluster/ring-changes/requests.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { MIRROR, QUORUM } from '../dynamo/test-network.ts';
import { SLOW } from '../support/long.ts';
import { RegionNodes } from './region-nodes.ts';

const BOOTSTRAP = 'COTERIE GROUPS BOOTSTRAP PLACEMENT';
const FROZEN = /^-ERR the placement group cannot reach a majority, .*COTERIE GROUPS BOOTSTRAP PLACEMENT/;
const DURABLE: Partial<NodeOptions> = { keyspaces: [{ ...QUORUM, db: 0, durability: 'sync' }, MIRROR] };

function threeNodes(): RegionNodes {
  const nodes = new RegionNodes('x1 x2 x3', DURABLE).form();
  expect(nodes.call('x1', 'SET k v')).toBe('+OK');
  nodes.advance(1_200);
  return nodes;
}

describe(BOOTSTRAP, () => {
  it('leaves a group alone that has a majority', () => {
    const nodes = threeNodes();
    for (const command of [BOOTSTRAP, `${BOOTSTRAP} FORCE`])
      expect(nodes.call('x2', command)).toBe('-ERR the placement group has a majority, and needs no bootstrap');
    expect(nodes.node('x1').cluster!.topology.epoch).toBe(1);
  });

  it('lets the ring change again after two of three nodes have lost their volumes', () => {
    const nodes = threeNodes();
    nodes.crash('x2', 'x3');
    for (const name of ['x2', 'x3']) nodes.drives.delete(name);
    for (const name of ['x2', 'x3']) nodes.start(name);
    const refusal = nodes.form().call('x1', 'COTERIE NODE LEAVE x3');
    expect(refusal).toMatch(FROZEN);
    expect(isRetryable(refusal.replace('-ERR ', '')), 'coterie leave keeps waiting').toBe(true);
    expect(nodes.call('x2', BOOTSTRAP)).toBe('+OK');
    expect(nodes.call('x2', 'COTERIE NODE LEAVE x3')).toBe('+OK');
    expect(nodes.form('x1 x2').call('x2', 'GET k')).toBe('$1 v');
  });

  it('needs FORCE while members are down, which can then be forgotten', SLOW, () => {
    const nodes = threeNodes();
    nodes.crash('x2', 'x3');
    expect(nodes.call('x1', BOOTSTRAP)).toBe(
      '-ERR cannot reach x2, x3: start them, or add the word FORCE if they are down for good',
    );
    expect(nodes.call('x1', `${BOOTSTRAP} FORCE`)).toBe('+OK');
    for (const name of ['x2', 'x3']) expect(nodes.call('x1', `COTERIE NODE FORGET ${name}`)).toBe('+OK');
    expect(nodes.form('x1').call('x1', 'GET k')).toBe('$1 v');
  });

  it('with FORCE takes in a majority that was only cut off, and the new group survives a restart', SLOW, () => {
    const nodes = threeNodes();
    nodes.cut('x1');
    expect(nodes.call('x1', `${BOOTSTRAP} FORCE`)).toBe('+OK');
    nodes.heal('x1');
    const names = ['x1', 'x2', 'x3'];
    const agents = () => names.map(name => nodes.node(name).member.ringChanges!.agent);
    nodes.until(() =>
      agents().every(({ topology, group }) => topology.forced && group.configuration?.voters.length === 3),
    );
    nodes.advance(1_200);
    nodes.crash(...names);
    for (const name of names) nodes.start(name);
    expect(nodes.form().call('x3', 'COTERIE NODE LEAVE x1')).toBe('+OK');
    nodes.form('x2 x3');
  });
});

describe('COTERIE NODES', () => {
  const faultOn = (nodes: RegionNodes, name: string): string | undefined =>
    /placement \$\d+ (\S+)/.exec(nodes.call(name, 'COTERIE NODES'))?.[1];

  function replaceDisks(nodes: RegionNodes, ...names: readonly string[]): void {
    nodes.crash(...names);
    for (const name of names) nodes.drives.delete(name);
    for (const name of names) nodes.start(name);
    nodes.form();
  }

  it.for(['x1', 'x2', 'x3'])('on %s shows a fault until the placement group can lose the next disk', observer => {
    const nodes = threeNodes();
    for (const name of ['x1', 'x2', 'x3', 'x1']) {
      nodes.until(() => faultOn(nodes, observer) === undefined);
      replaceDisks(nodes, name);
    }
    expect(nodes.call('x1', BOOTSTRAP)).toMatch(/has a majority/);
  });

  it('shows a placement group without a majority until it is bootstrapped again', () => {
    const nodes = threeNodes();
    replaceDisks(nodes, 'x2', 'x3');
    nodes.advance(10_000);
    expect(['x1', 'x2'].map(name => faultOn(nodes, name))).toEqual(['no-leader', 'no-leader']);
    expect(nodes.call('x2', BOOTSTRAP)).toBe('+OK');
    nodes.until(() => faultOn(nodes, 'x1') === undefined);
  });
});
