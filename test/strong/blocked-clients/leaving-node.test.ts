import { describe, expect, it } from 'vitest';
import { GRACE_MS } from '../../../src/strong/shard/blocked-clients/redelivery.ts';
import type { Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { STRONG, StrongClient, threeStrong } from '../strong-nodes.ts';

const JOBS = Array.from({ length: 500 }, (_, i) => `job${i}`);

const jobsIn = (replies: string): readonly string[] => replies.match(/job\d+/g) ?? [];

/** Lets n3 leave the cluster, and calls back after each event-loop iteration until it has. */
function leave(nodes: Nodes, meanwhile = (): void => {}): void {
  const node = nodes.nodes.get('n3')!;
  const untilMs = nodes.nowMs + 60_000;
  node.member.ringChanges!.leave('n3', () => {});
  while (!node.member.hasLeft && nodes.nowMs < untilMs) {
    nodes.advance(20);
    meanwhile();
  }
  expect(node.member.hasLeft).toBe(true);
}

describe('A node that leaves the cluster', () => {
  it.each([0, 2_000])(
    'neither loses nor repeats a job of its busy workers, with a redelivery-window of %i ms',
    SLOW,
    windowMs => {
      const nodes = threeStrong({ ...STRONG, redeliveryWindowMs: windowMs });
      const producer = new StrongClient(nodes, 'n1');
      producer.call(['RPUSH', 'queue', ...JOBS]);
      const workers = Array.from({ length: 6 }, () => new StrongClient(nodes, 'n3'));
      let received = '';
      const work = (): void => {
        for (const worker of workers) {
          received += worker.replies();
          if (!worker.session.isWaiting) worker.send('BLPOP queue 0');
        }
      };
      nodes.areSlow = true;
      leave(nodes, work);
      nodes.kill('n3');
      nodes.areSlow = false;
      nodes.advance(windowMs + GRACE_MS + 2_000);
      const left = jobsIn(producer.call('LRANGE queue 0 -1'));
      expect(left.length).toBeGreaterThan(0);
      expect([...jobsIn(received), ...left].toSorted()).toEqual(JOBS.toSorted());
    },
  );

  it('ends blocking commands with an error, and refuses new ones', () => {
    const nodes = threeStrong();
    const commands = ['BLPOP queue 0', 'XREAD BLOCK 0 STREAMS events $'];
    const clients = commands.map(() => new StrongClient(nodes, 'n3'));
    for (const [i, client] of clients.entries()) expect(client.call(commands[i]!)).toBe('');
    leave(nodes);
    for (const [i, client] of clients.entries()) {
      expect(client.replies()).toBe('-UNAVAILABLE this node is leaving the cluster\r\n');
      expect(client.call(commands[i]!)).toBe('-UNAVAILABLE this node has left the cluster\r\n');
    }
  });
});
