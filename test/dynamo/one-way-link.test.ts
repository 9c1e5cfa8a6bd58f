import { describe, expect, it } from 'vitest';
import { CrdtNodes } from '../records/crdt/crdt-nodes.ts';
import { SLOW } from '../support/long.ts';
import { EVENTUAL, QUORUM } from './test-network.ts';

describe('a node to which a live member has had no link for long', () => {
  it('sends commands to the other replicas, without waiting for that member', SLOW, () => {
    const nodes = new CrdtNodes(5, { keyspaces: [EVENTUAL, QUORUM] });
    nodes.lost = ({ from, to }) => nodes.broken.has(`${from}>${to}`);
    nodes.broken.add('n3>n1');
    nodes.nodes.get('n3')!.linkDown('n1');
    nodes.advance(33_000);
    const startMs = nodes.nowMs;
    for (const { db } of [EVENTUAL, QUORUM]) {
      const client = nodes.at('n1', db);
      for (let i = 0; i < 40; i++) {
        const replies = [`GET k${i}`, `SET k${i} 1`, `INCR k${i}`, `HSET h${i} f v`].map(line => client.call(line));
        expect(replies).toEqual(['$-1', '+OK', ':2', ':1']);
      }
    }
    // Virtual time passes only while a command waits for a timeout.
    expect(nodes.nowMs).toBe(startMs);
  });
});
