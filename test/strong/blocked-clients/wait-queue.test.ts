import { expect, it } from 'vitest';
import type { Peer } from '../../../src/cluster/peers/peer.ts';
import { NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';
import { WaitQueue } from '../../../src/strong/shard/blocked-clients/wait-queue.ts';
import { runOn, testMachine } from '../test-machine.ts';

const CLIENTS = 200;
const NODE = { name: 'n1' } as Peer;

it.each([
  ['XREAD BLOCK 0 STREAMS s 1-1', CLIENTS, 8],
  ['XREADGROUP GROUP g c BLOCK 0 STREAMS s >', 1, 3],
])('The leader checks a stream only a few times for each client blocked in %s', (command, served, maxChecks) => {
  let looks = 0;
  const called: number[] = [];
  const machine = testMachine({
    listenerOf: dataset => ({ changed: (...change) => queue.listenerOf(dataset).changed!(...change) }),
  });
  const queue = new WaitQueue({
    clock: { monotonicMs: () => 0 },
    unixMs: () => 0,
    isBusy: () => false,
    keysAt() {
      looks++;
      return machine.keysAt(0);
    },
    wake: (_, ids) => called.push(...ids),
  });
  const words = (line: string): readonly Buffer[] => line.split(' ').map(word => Buffer.from(word));
  const run = (line: string): void => {
    const requests = [{ protocol: 2, isRead: false, commands: [words(line)], watched: undefined }] as const;
    machine.apply({ version: NEWEST_VERSION, time: { ms: 1_000, offsetMs: 0 }, limitBytes: 0, requests }, true);
    queue.serve();
  };
  run('XADD s 1-1 f v');
  run('XGROUP CREATE s g $');
  for (let id = 0; id < CLIENTS; id++)
    queue.wait(NODE, 'n1', [{ id, dbIndex: 0, ageMs: 0, args: words(command) }], false);
  // Other consumers acknowledge entries meanwhile.
  for (let i = 0; i < 5; i++) run('XGROUP SETID s g $');
  run('XADD s 1-2 f v');
  expect(called).toHaveLength(served);
  for (const id of called) {
    queue.leave('n1', [id]);
    queue.serve();
  }
  expect(looks).toBeLessThan(maxChecks * CLIENTS);
});

it("A client blocked on two keys is woken for the second if the first one's element goes to another client", () => {
  const machine = testMachine();
  const called: number[] = [];
  const queue = new WaitQueue({
    clock: { monotonicMs: () => 0 },
    unixMs: () => 0,
    isBusy: () => false,
    keysAt: () => machine.keysAt(0),
    wake: (_, ids) => called.push(...ids),
  });
  for (const key of ['high', 'low']) runOn(machine, ['LPUSH', key, 'job']);
  const args = ['BRPOP', 'high', 'low', '0'].map(word => Buffer.from(word));
  for (const id of [1, 2]) queue.wait(NODE, 'n1', [{ id, dbIndex: 0, ageMs: 0, args }], false);
  expect(called).toEqual([1, 2]);
});
