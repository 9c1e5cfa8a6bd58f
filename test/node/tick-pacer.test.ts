import { describe, expect, it } from 'vitest';
import { TickPacer } from '../../src/node/tick-pacer.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { ShardedNodes } from '../strong/shards/sharded-nodes.ts';
import { STRONG, StrongClient, threeStrong } from '../strong/strong-nodes.ts';
import { SLOW } from '../support/long.ts';
import { Nodes } from './test-nodes.ts';

/** Ticks the nodes at the pace of n1. @returns a function that runs them for a time, and returns the last interval. */
function paced(nodes: Nodes): (ms: number, eachTick?: () => void) => number {
  const pacer = new TickPacer(nodes.nodes.get('n1')!, nodes.nowMs);
  return (ms, eachTick) => {
    let intervalMs = 0;
    for (const endMs = nodes.nowMs + ms; nodes.nowMs < endMs; nodes.advance(intervalMs)) {
      eachTick?.();
      intervalMs = pacer.nextIntervalMs(nodes.nowMs);
    }
    return intervalMs;
  };
}

describe('The ticks of a node', () => {
  it('slow down while it is alone and only answers health checks', () => {
    const nodes = new Nodes({ keyspaces: [EVENTUAL, STRONG] }).bootstrap(1, 1_000);
    const client = new StrongClient(nodes, 'n1');
    const run = paced(nodes);
    expect(run(3_000, () => client.call('PING'))).toBe(100);
    expect(run(1, () => client.call('GET k'))).toBe(20);
  });

  it('speed up when it replicates a write of another node', () => {
    const nodes = threeStrong();
    const run = paced(nodes);
    expect(run(3_000)).toBe(60);
    new StrongClient(nodes, 'n2').call('SET k v');
    expect(run(200)).toBe(20);
    expect(run(3_000)).toBe(60);
  });

  it('slow down with idle shards', SLOW, () => {
    expect(paced(new ShardedNodes({ shards: 2 }))(5_000)).toBe(60);
  });

  it('stay fast while a member is unreachable', () => {
    const nodes = threeStrong();
    const run = paced(nodes);
    expect(run(3_000)).toBe(60);
    nodes.kill('n3');
    expect(run(5_000)).toBe(20);
  });
});
