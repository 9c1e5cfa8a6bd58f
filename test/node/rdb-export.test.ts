import { expect, it } from 'vitest';
import { SimulatedClient } from '../../src/sim/index.ts';
import { indexOf } from '../../src/sim/world/sim-process.ts';
import { VirtualWorld } from '../../src/sim/world/virtual-world.ts';

const QUORUM_DB = 1;
const NAMES = Array.from({ length: 10 }, (_, i) => [`string-${i}`, `hash-${i}`] as const);

/** Starts an export from the first of three nodes, and cuts that node off after `delayMs`. */
function exportDuringPartition(delayMs: number) {
  const world = new VirtualWorld({ seed: 1, nodes: 3, keyspaces: [0, QUORUM_DB] });
  world.startBootstrapMembers();
  const passUntil = (holds: () => boolean): boolean => world.passUntil(holds, 60_000) !== undefined;
  passUntil(() => world.machines.isSettled());
  const host = { processOf: (node: string) => world.machines.at(indexOf(node)), passUntil };
  const client = new SimulatedClient('n1', QUORUM_DB, host);
  for (const [string, hash] of NAMES) {
    client.call('SET', string, 'v');
    client.call('HSET', hash, 'f', 'v');
  }
  const process = world.machines.at(0)!;
  let received = '';
  process.enter(() => {
    const connection = process.accept('client:2', bytes => (received += bytes.toString('latin1')));
    for (const line of ['REPLCONF capa eof', 'REPLCONF rdb-only 1', 'SYNC'])
      connection!.request(line.split(' ').map(word => Buffer.from(word)));
  });
  const partition = (change: 'cut' | 'heal'): void => {
    for (const other of [1, 2]) {
      world.network[change](other, 0);
      world.network[change](0, other);
    }
  };
  world.advance(delayMs);
  partition('cut');
  const isComplete = (): boolean => /\$EOF:(\w{40}).*\1$/s.test(received);
  return { world, partition, isComplete, received: () => received };
}

it.each([0, 1, 2])('an export outlasts a short partition that begins after %i ms', delayMs => {
  const { world, partition, isComplete, received } = exportDuringPartition(delayMs);
  world.advance(2_000);
  expect(isComplete()).toBe(false);
  partition('heal');
  world.passUntil(isComplete, 30_000);
  expect(isComplete()).toBe(true);
  expect(
    received()
      .match(/(string|hash)-\d/g)
      ?.sort(),
  ).toEqual(NAMES.flat().sort());
});

it('an export ends without its delimiter if the partition lasts', () => {
  const { world, partition, isComplete } = exportDuringPartition(0);
  world.advance(25_000);
  partition('heal');
  world.passUntil(isComplete, 10_000);
  expect(isComplete()).toBe(false);
});
