import { describe, expect, it } from 'vitest';
import { Deliveries } from '../../../src/strong/keyspace/blocked-clients/deliveries.ts';
import type { Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { groupSeenBy, ON_DISK, StrongClient, threeStrong } from '../strong-nodes.ts';

const LONG_SCRIPT = ['EVAL', "for i = 1, 3e5 do redis.call('EXISTS', 'x') end", '0'];

function stopGracefully(nodes: Nodes, name: string): void {
  for (let turns = 0; turns < 10 && nodes.nodes.get(name)!.prepareShutdown(); turns++) nodes.advance(20);
  nodes.kill(name);
}

/**
 * A follower stops during a long script, while its queue waits for a write behind that.
 *
 * @param isDelivered whether its worker got a job before the script. Otherwise the pop is behind the script too.
 * @returns how many of two jobs are left.
 */
function leftAfterStop(isDelivered: boolean): string {
  const nodes = threeStrong({ ...ON_DISK, redeliveryWindowMs: isDelivered ? 2_000 : 0 });
  const leader = groupSeenBy(nodes, 'n1').leader!;
  const follower = leader === 'n1' ? 'n2' : 'n1';
  const [worker, other] = [new StrongClient(nodes, follower), new StrongClient(nodes, leader)];
  other.call('RPUSH jobs a b');
  nodes.areSlow = !isDelivered;
  worker.send('BLPOP jobs 0');
  nodes.advance(isDelivered ? 200 : 20);
  nodes.areSlow = true;
  other.call(LONG_SCRIPT);
  new StrongClient(nodes, follower).call('SET k v');
  expect(worker.replies() !== '').toBe(isDelivered);
  worker.session.close();
  stopGracefully(nodes, follower);
  expect(other.replies()).toBe('');
  nodes.areSlow = false;
  nodes.advance(10_000);
  return new StrongClient(nodes, leader).call('LLEN jobs');
}

describe.each([
  ['repeats no confirmed job', true, ':1\r\n'],
  ['loses no job that it has not delivered', false, ':2\r\n'],
])('A node that stops during a long script %s', (_, isDelivered, left) => {
  it('because it proposes the outcome at once', SLOW, () => expect(leftAfterStop(isDelivered)).toBe(left));

  it('unless that waits in its queue (planted)', SLOW, () => {
    plant(Deliveries.prototype, 'expedite', { value: () => {} });
    expect(leftAfterStop(isDelivered)).not.toBe(left);
  });
});

it("Blocking pops do not each wait for another of a client's pipelined commands", () => {
  const nodes = threeStrong();
  const busy = new StrongClient(nodes, 'n1');
  const workers = Array.from({ length: 30 }, () => new StrongClient(nodes, 'n1'));
  for (const worker of workers) worker.send('BLMOVE jobs order LEFT RIGHT 0');
  nodes.advance(200);
  nodes.areSlow = true;
  busy.send(['RPUSH', 'jobs', ...workers.map(() => 'job')]);
  for (let i = 0; i < 30; i++) busy.send(['RPUSH', 'order', 'x'.repeat(200_000)]);
  nodes.advance(5_000);
  const [first, last] = [1, -1].map(rank => Number(workers[0]!.call(`LPOS order job RANK ${rank}`).split(':').at(-1)));
  expect(last! - first!).toBeLessThanOrEqual(workers.length);
});
