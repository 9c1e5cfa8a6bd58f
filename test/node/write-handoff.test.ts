import { describe, expect, it } from 'vitest';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { CrdtNodes } from '../records/crdt/crdt-nodes.ts';
import { SLOW } from '../support/long.ts';
import { SlowLinks } from './slow-links.ts';

/** Lets n1 hand off its writes as a graceful shutdown does, and kills it. */
function stop(nodes: CrdtNodes, wait = () => nodes.advance(20)): void {
  const node = nodes.nodes.get('n1')!;
  for (let round = 0; round < 500 && node.handOffWrites(); round++) wait();
  expect(node.handOffWrites()).toBe(false);
  nodes.kill('n1');
}

const repliesOfOthers = (nodes: CrdtNodes, db: number) => ['n2', 'n3'].map(name => nodes.at(name, db).call('GET k'));

describe('a node without a disk that shuts down', () => {
  it('hands off its last mirror writes to every member, without waiting for a gossip round', () => {
    const nodes = new CrdtNodes();
    nodes.at('n1', 2).call('SET k v');
    stop(nodes, () => nodes.settle());
    expect(repliesOfOthers(nodes, 2)).toEqual(['$1 v', '$1 v']);
  });

  it.each([0, 2])('waits for links that have lost a write to database %i', db => {
    const nodes = new CrdtNodes();
    nodes.lost = ({ from }) => from === 'n1';
    expect(nodes.at('n1', db).call('SET k v')).toBe('+OK');
    nodes.settle();
    nodes.disconnect('n1');
    expect(nodes.nodes.get('n1')!.handOffWrites()).toBe(true);
    nodes.connect('n1');
    stop(nodes);
    expect(repliesOfOthers(nodes, db)).toEqual(['$1 v', '$1 v']);
  });

  it('does not wait for dead members', () => {
    const nodes = new CrdtNodes();
    nodes.disconnect('n1');
    for (const db of [0, 2]) nodes.at('n1', db).call('SET k v');
    nodes.advance(31_000);
    expect(nodes.nodes.get('n1')!.handOffWrites()).toBe(false);
  });
});

describe('a first owner that shuts down', SLOW, () => {
  /** A bitmap of 1 MB, and slow links to its second owner. */
  function bitmap() {
    const nodes = new SlowLinks();
    const [first, second] = nodes.ownersOf('k') as [string, string];
    nodes.client(first).call('SETBIT k 7999999 1');
    nodes.advance(1_000);
    nodes.bytesPerMs = link => (link.endsWith(second) ? 1_500 : 50_000);
    let [next, acknowledged] = [0, 1];
    const setBit = (name: string): void => {
      if (nodes.client(name).call(`SETBIT k ${next++} 1`) === ':0') acknowledged++;
    };
    const expectNoLossAtShutdown = (): void => {
      const node = nodes.node(first);
      node.beginShutdown();
      for (let round = 0; round < 500 && node.handOffWrites(); round++) {
        nodes.advance(20);
        if (round % 5 === 0) setBit(second);
      }
      expect(node.handOffWrites()).toBe(false);
      nodes.bytesPerMs = link => (link.startsWith(first) ? 0 : 1_500);
      nodes.crash(first);
      setBit(second);
      nodes.advance(5_000);
      expect(nodes.client(second).call('BITCOUNT k')).toBe(`:${acknowledged}`);
    };
    return { nodes, first, setBit, expectNoLossAtShutdown };
  }

  it.each([
    ['has refused', 1_500_000],
    ['still holds', Number.POSITIVE_INFINITY],
  ])('resigns after the writes that a slow link %s', (_, queueBytes) => {
    const { nodes, first, setBit, expectNoLossAtShutdown } = bitmap();
    nodes.isRefused = ({ from, to, isInLongLane }) => isInLongLane && nodes.waitingBytes(from, to) > queueBytes;
    for (let i = 0; i < 12; i++) nodes.client(first).call(`SET {k}${i} ${'x'.repeat(400_000)}`);
    for (let i = 0; i < 3; i++) setBit(first);
    expectNoLossAtShutdown();
  });

  it('resigns after the whole value that a replica requests in place of a delta', () => {
    const { nodes, first, setBit, expectNoLossAtShutdown } = bitmap();
    const { lost } = nodes;
    nodes.lost = envelope => envelope.bytes[0] === MessageType.replicateDelta || lost(envelope);
    setBit(first);
    nodes.advance(700);
    nodes.lost = lost;
    nodes.client(first).send('APPEND k "\\x00"');
    expectNoLossAtShutdown();
  });
});
