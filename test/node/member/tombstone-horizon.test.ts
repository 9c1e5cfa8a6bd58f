import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import { TombstoneHorizon } from '../../../src/node/member/tombstone-horizon.ts';
import type { Node } from '../../../src/node/node.ts';
import type { NodeOptions } from '../../../src/node/options/node-options.ts';
import { EVENTUAL, QUORUM } from '../../dynamo/test-network.ts';
import { SLOW } from '../../support/long.ts';
import { run } from '../nodes-with-disks.ts';
import { client, type Nodes, three } from '../test-nodes.ts';

const HORIZON_MS = 20_000;
const OPTIONS: Partial<NodeOptions> = {
  keyspaces: [{ ...EVENTUAL, maxMemoryBytes: 1 << 18 }, QUORUM],
  tombstoneHorizonMs: HORIZON_MS,
};
const OOM = "-OOM command not allowed when used memory > 'maxmemory'.";

/** Sets keys that soon expire, until one is refused. @returns the error. */
function fillWithExpired(nodes: Nodes, node: Node): string {
  for (let round = 0; round < 100; round++) {
    const session = client(node);
    for (let i = 0; i < 200; i++) session.execute(`SET session:${round}:${i} v PX 10`);
    nodes.advance(100);
    const refused = session
      .output()
      .split('\r\n')
      .find(reply => reply.startsWith('-'));
    if (refused !== undefined) return refused;
  }
  throw new Error('no write was refused');
}

function membersOf(node: Node): readonly string[] {
  return node.cluster!.topology.members.map(({ name }) => name);
}

/** Three nodes that hold `k`, the last of which is partitioned before `k` is deleted. */
function withOneCutOff(changes: Partial<NodeOptions> = {}) {
  const nodes = three({ ...OPTIONS, ...changes });
  const [n1, n2, n3] = ['n1', 'n2', 'n3'].map(name => nodes.nodes.get(name)!) as [Node, Node, Node];
  run(nodes, n1, 'SET k old');
  nodes.lost = ({ from, to }) => from === 'n3' || to === 'n3';
  nodes.advance(20_000);
  run(nodes, n1, 'DEL k');
  return { nodes, n1, n2, n3 };
}

describe('When expired keys fill the memory while a node is down', () => {
  it('the error names the node, and after the horizon the cluster continues without it', SLOW, () => {
    const { nodes, n1, n2, n3 } = withOneCutOff();
    expect(fillWithExpired(nodes, n1)).toMatch(
      /^-OOM command not allowed when used memory > 'maxmemory'\. \d+ deleted or expired keys stay in memory until n3 can be reached: start the down nodes, or remove them with COTERIE NODE FORGET$/,
    );
    expect(nodes.logged).toContain(
      'n1: tombstones are filling the memory until all nodes are back: restart the down nodes, or remove them with COTERIE NODE FORGET',
    );
    nodes.advance(HORIZON_MS + 10_000);
    expect([n1, n2].map(membersOf)).toEqual([
      ['n1', 'n2'],
      ['n1', 'n2'],
    ]);
    expect(run(nodes, n1, 'SET l v')).toBe('+OK\r\n');

    expect(run(nodes, n3, 'SET only-here v')).toBe('+OK\r\n');
    nodes.lost = () => false;
    nodes.linkAll();
    nodes.advance(5_000);
    expect(run(nodes, n1, 'GET k')).toBe('$-1\r\n');
    expect(nodes.logged).toContain(
      'n3: the cluster lacks the changes that this node could not replicate before its removal: with a data-dir they remain in the store that the next start sets aside',
    );
    expect(n3.member.ringChanges!.droppedBecause).toContain('removed from the ring while it was unreachable');
    nodes.kill('n3');
    const later = nodes.add('n3', OPTIONS);
    for (const node of [n1, n2]) {
      node.heard(later.member.identity());
      nodes.link('n3', node.actor.split('.')[0]!);
    }
    nodes.advance(10_000);
    expect(membersOf(later)).toEqual(['n1', 'n2', 'n3']);
    expect(['GET k', 'GET l'].map(line => run(nodes, later, line))).toEqual(['$-1\r\n', '$1\r\nv\r\n']);
  });

  it('the node stays a member before the horizon, and without a horizon', SLOW, () => {
    for (const tombstoneHorizonMs of [0, 10 * HORIZON_MS]) {
      const { nodes, n1 } = withOneCutOff({ tombstoneHorizonMs });
      fillWithExpired(nodes, n1);
      nodes.advance(HORIZON_MS + 10_000);
      expect(membersOf(n1)).toEqual(['n1', 'n2', 'n3']);
    }
  });

  it('the node stays a member while another one is down, too', SLOW, () => {
    const nodes = three(OPTIONS);
    const n1 = nodes.nodes.get('n1')!;
    nodes.lost = ({ from, to }) => from !== to;
    nodes.advance(40_000);
    expect(fillWithExpired(nodes, n1)).toMatch(/until n2, n3 can be reached/);
    nodes.advance(HORIZON_MS + 10_000);
    expect(membersOf(n1)).toEqual(['n1', 'n2', 'n3']);
  });
});

describe('When a partition heals after more than the horizon', () => {
  it('the last node to reconnect stays a member for a whole horizon, and keeps its writes', SLOW, () => {
    const nodes = three(OPTIONS);
    const [n1, n3] = [nodes.nodes.get('n1')!, nodes.nodes.get('n3')!];
    nodes.lost = ({ from, to }) => from !== to;
    nodes.advance(40_000);
    expect(run(nodes, n3, 'SET only-here v')).toBe('+OK\r\n');
    fillWithExpired(nodes, n1);
    nodes.advance(2 * HORIZON_MS);
    nodes.lost = ({ from, to }) => from === 'n3' || to === 'n3';
    nodes.link('n1', 'n2');
    nodes.advance(HORIZON_MS - 2_000);
    expect(membersOf(n1)).toEqual(['n1', 'n2', 'n3']);
    nodes.lost = () => false;
    nodes.linkAll();
    nodes.advance(2 * HORIZON_MS);
    expect(membersOf(n1)).toEqual(['n1', 'n2', 'n3']);
    expect(run(nodes, n1, 'GET only-here')).toBe('$1\r\nv\r\n');
  });
});

describe('The horizon of a dead member', () => {
  it('pauses while the member cannot be removed, and then continues', () => {
    const dead = Object.assign(new Peer('n2', false), { alive: false });
    const removedAtMs: number[] = [];
    let nowMs = 0;
    const horizon = new TombstoneHorizon(
      HORIZON_MS,
      { peers: [new Peer('n1', true), dead], hasTooManyTombstones: true, isHeldWithout: () => nowMs % 2_000 === 0 },
      { log: { info() {}, warn() {}, error() {} }, forget: () => void removedAtMs.push(nowMs) },
    );
    for (; nowMs < 3 * HORIZON_MS; nowMs += 1_000) horizon.tick(nowMs);
    expect(removedAtMs).toEqual([2 * HORIZON_MS]);
  });
});

describe('When values fill the memory while a node is down', () => {
  it('the error does not blame the node, and the node stays a member', SLOW, () => {
    const { nodes, n1 } = withOneCutOff();
    const session = client(n1);
    for (let i = 0; i < 20; i++) session.execute(`SET key:${i} ${'v'.repeat(20_000)}`);
    nodes.advance(HORIZON_MS + 10_000);
    expect(session.output().trimEnd().split('\r\n').at(-1)).toBe(OOM);
    expect(membersOf(n1)).toEqual(['n1', 'n2', 'n3']);
  });
});
