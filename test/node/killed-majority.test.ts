import { describe, expect, it } from 'vitest';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { QUORUM } from '../dynamo/test-network.ts';
import { SLOW } from '../support/long.ts';
import { run, storeOf } from './nodes-with-disks.ts';
import { type Nodes, STORE, three } from './test-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
/** Longer than an unreachable member counts as alive. */
const LONG_MS = 31_000;

const withDisks = (durability: 'batched' | 'sync'): Partial<NodeOptions> => ({
  keyspaces: [{ ...QUORUM, db: 0, durability }],
});

/** What n1 and n2 reply: a value or an error code. */
const answers = (nodes: Nodes): string[] =>
  ['n1', 'n2'].map(name => run(nodes, nodes.nodes.get(name)!, 'GET k', 0, 1_000).match(/-[A-Z]+|\w+(?=\r\n$)/)![0]);

describe.each([
  ['two of three nodes are killed and one returns', ['n2', 'n3']],
  ['the power is cut for three nodes and two return', NAMES],
])('When %s, a quorum keyspace', (_, killed) => {
  /** n3 does not return. */
  function withoutThird(durability: 'batched' | 'sync', isTorn = false): Nodes {
    const nodes = three(withDisks(durability));
    run(nodes, nodes.nodes.get('n1')!, 'SET k old');
    nodes.advance(2_000);
    nodes.crash(...killed);
    if (isTorn) for (const name of killed) nodes.drives.get(name)!.store(STORE).torn = 'the last batch is truncated';
    for (const name of killed) if (name !== 'n3') nodes.add(name, withDisks(durability));
    nodes.advance(isTorn || durability === 'batched' ? LONG_MS : 20);
    nodes.link('n1', 'n2');
    nodes.advance(3_000);
    return nodes;
  }

  it('serves at once if its durability is sync', () => {
    expect(answers(withoutThird('sync'))).toEqual(['old', 'old']);
  });

  it('serves when the third node counts as dead if the last flush was interrupted, too', () => {
    expect(answers(withoutThird('sync', true))).toEqual(['old', 'old']);
  });

  it('waits for the third node if its durability is batched', SLOW, () => {
    const nodes = withoutThird('batched');
    expect(answers(nodes)).toEqual(['-UNAVAILABLE', '-UNAVAILABLE']);
    nodes.add('n3', withDisks('batched'));
    nodes.advance(20);
    nodes.linkAll();
    nodes.advance(3_000);
    expect(answers(nodes)).toEqual(['old', 'old']);
  });

  it('reports what it waits for', SLOW, () => {
    const nodes = withoutThird('batched');
    const remedy = 'must still merge data that n3 may have. Start n3, or abandon that data with COTERIE NODE FORGET';
    for (const command of ['GET k', 'SET k new'])
      expect(run(nodes, nodes.nodes.get('n1')!, command, 0, 1_000)).toMatch(
        new RegExp(`^-UNAVAILABLE [01] of 2 replicas [^:]+: (n1 and )?n2 ${remedy}`),
      );
  });

  it('or until that node is forgotten', SLOW, () => {
    const nodes = withoutThird('batched');
    run(nodes, nodes.nodes.get('n1')!, 'COTERIE NODE FORGET n3', 0, 10_000);
    expect(answers(nodes)).toEqual(['old', 'old']);
  });
});

describe('When two of three nodes are killed and return while the third is partitioned', () => {
  /** Only n1 and n3 have acknowledged the last write, less than `flush-interval` before n1 was killed. */
  function withWriteOnThird(durability: 'batched' | 'sync'): Nodes {
    const nodes = three(withDisks(durability));
    run(nodes, nodes.nodes.get('n1')!, 'SET k old');
    nodes.advance(2_000);
    nodes.lost = ({ from, to }) => from === 'n2' || to === 'n2';
    expect(run(nodes, nodes.nodes.get('n1')!, 'SET k new')).toBe('+OK\r\n');
    nodes.lost = ({ from, to }) => from === 'n3' || to === 'n3';
    nodes.crash('n1', 'n2');
    for (const name of ['n1', 'n2']) nodes.add(name, withDisks(durability));
    nodes.advance(LONG_MS);
    nodes.link('n1', 'n2');
    nodes.advance(3_000);
    return nodes;
  }

  it('they have its last write if the durability is sync', () => {
    expect(answers(withWriteOnThird('sync'))).toEqual(['new', 'new']);
  });

  it('they do not serve reads without its last write if it is batched', SLOW, () => {
    const nodes = withWriteOnThird('batched');
    expect(answers(nodes)).toEqual(['-UNAVAILABLE', '-UNAVAILABLE']);
    nodes.lost = () => false;
    nodes.linkAll();
    nodes.advance(3_000);
    expect(NAMES.map(name => storeOf(nodes.nodes.get(name)!).rebuild.slotsLeft)).toEqual([0, 0, 0]);
    expect(answers(nodes)).toEqual(['new', 'new']);
  });
});
