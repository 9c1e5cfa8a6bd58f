import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { DiskTable } from '../../../src/lib/ports/disk-tables.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { MemberSalvage } from '../../../src/strong/keyspace/persistence/salvage.ts';
import { EVENTUAL, MIRROR } from '../../dynamo/test-network.ts';
import { STRONG } from '../../strong/strong-nodes.ts';
import { seedCount } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { LinkedNodes } from '../linked-nodes.ts';
import { STORE } from '../test-nodes.ts';

const KEYS = Array.from({ length: 12 }, (_, i) => `key-${i}.`);
const DBS = [0, 2, 3];

/** Whether an entry is lost, by its table and its share of the way through the store. */
type Loss = (table: number, place: number) => boolean;

/** With `reverts`, older versions take the place of what is lost, as when a newer table is. */
function expectSalvaged(isLost: Loss, { reverts = false, shards = 1 } = {}): void {
  const keyspaces = [EVENTUAL, MIRROR, { ...STRONG, shards }].map(
    (each): KeyspacePolicy => ({ ...each, durability: 'sync' }),
  );
  const nodes = new LinkedNodes({ keyspaces, alone: true }, undefined, 1);
  const entriesOf = () => nodes.drives.get('n1')!.store(STORE).entries;
  const write = (round: string): void => {
    for (const db of DBS) {
      const lines = KEYS.flatMap(key => [
        `SET ${key} ${round}-${db}-${key}`,
        `HSET ${round} ${key} ${'x'.repeat(600)}`,
      ]);
      expect(nodes.client('n1', `SELECT ${db}`).pipeline(lines)).not.toContain('-');
    }
    nodes.advance(1_000);
  };
  const read = (): string[] =>
    DBS.flatMap(db => KEYS.map(key => nodes.client('n1', `SELECT ${db}`).call(`GET ${key}`).split(' ').at(-1)!));
  const restart = (): void => {
    nodes.start('n1');
    nodes.advance(5_000);
    expect(nodes.nodes.get('n1')!.storage!.problem).toBeUndefined();
  };

  write('old');
  nodes.crash('n1');
  const older = new Map(entriesOf());
  restart();
  write('new');
  const written = read();
  nodes.crash('n1');
  const entries = entriesOf();
  const keys = [...entries.keys()].sort();
  for (const [i, key] of keys.entries()) {
    if (!isLost(key.charCodeAt(0), i / keys.length)) continue;
    if (reverts && older.has(key)) entries.set(key, older.get(key)!);
    else entries.delete(key);
  }
  const records = [...entries]
    .filter(([key]) => key.includes('key-'))
    .map(([, { value }]) => String(Buffer.from(value)));
  nodes.drives.get('n1')!.store(STORE).lost = 'a table is missing';

  restart();
  // The error of a shard of which nothing is left ends with that command.
  if (nodes.logged.includes('n1: salvaged a strong keyspace') && read().includes('3'))
    expect(nodes.client('n1').call('COTERIE GROUPS BOOTSTRAP 3')).toBe('+OK');
  nodes.advance(2_000);
  expect(read()).toEqual(expect.arrayContaining(written.filter(value => records.some(each => each.endsWith(value)))));
  write('later');
  nodes.crash('n1');
  restart();
  expect(read()).toEqual(written.map(value => value.replace('new', 'later')));
}

describe('The only node starts with every readable key, and takes writes, after it has lost', () => {
  it.each<[string, Loss]>([
    ['its identity', table => table === DiskTable.node],
    ['its logs', table => table === DiskTable.group || table === DiskTable.strongLog],
    ['a part of its log', (table, place) => table === DiskTable.strongLog && Math.sin(1e3 * place) > 0],
    ['its state', table => table === DiskTable.strongState],
    ['all that precedes the keys of a strong keyspace', table => table < DiskTable.strongRecord],
  ])('%s', (_, isLost) => {
    expectSalvaged(isLost);
    expectSalvaged(isLost, { reverts: true });
  });

  for (let seed = 0; seed < seedCount(200, 6); seed++)
    it(`some adjacent entries, with seed ${seed}`, () => {
      const random = new SeededRandom(seed);
      const [from, length] = [randomBelow(random, 100) / 100, randomBelow(random, 40) / 100];
      const isLost: Loss = (table, place) =>
        table !== DiskTable.spareIdentity && place >= from && place < from + length;
      expectSalvaged(isLost, { reverts: seed % 2 === 0, shards: seed % 3 === 0 ? 2 : 1 });
    });

  it('but not if nothing mends the log (a planted bug)', () => {
    plant(MemberSalvage.prototype, 'run', { *value() {} });
    expect(() => expectSalvaged(table => table === DiskTable.strongLog)).toThrow('irreplaceable');
  });
});
