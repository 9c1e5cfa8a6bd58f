import { expect, it, onTestFinished } from 'vitest';
import { formatRanges } from '../../../src/strong/machine/shards/shard-commands.ts';
import { FIRST_MAP, runsAfter, type ShardMap } from '../../../src/strong/machine/shards/shard-map.ts';
import { Backup } from '../../../src/tools/backup/backup.ts';
import { StrongRecords } from '../../../src/tools/backup/strong-records.ts';
import { chooseSources } from '../../../src/tools/backup/strong-sources.ts';
import { MOVES, STAYS } from '../../strong/shards/sharded-nodes.ts';
import { backupMaker, type ShardReplica } from './backups.ts';

const TRANSFER = { first: 0, last: 99, from: 0, to: 1 };
const BEFORE: ShardMap = {
  ...FIRST_MAP,
  version: 1,
  wanted: 2,
  nextId: 2,
  shards: [0, 1].map(id => ({ id, voters: [] })),
};
const FROZEN: ShardMap = { ...BEFORE, version: 2, transfer: TRANSFER };
const AFTER: ShardMap = { ...BEFORE, version: 3, runs: runsAfter(BEFORE, TRANSFER) };

const maker = backupMaker();

/** Both shards have keys in the moving slot, whoever owns it. */
const source = (map: ShardMap, nodeMap = map): ShardReplica => ({
  id: 0,
  map,
  nodeMap,
  keys: [`${MOVES}source`, `${STAYS}v${map.version}`],
});
const target = (map: ShardMap, nodeMap = map): ShardReplica => ({ id: 1, map, nodeMap, keys: [`${MOVES}target`] });

it.each<[string, readonly ShardReplica[], string, string]>([
  ['ignores the partial keys of a target', [source(FROZEN), target(FROZEN)], 'source v2', ''],
  ['ignores the leftovers of a source', [source(AFTER), target(AFTER)], 'target v3', ''],
  ['prefers the later of two owners', [target(AFTER), source(BEFORE)], 'target v1', ''],
  ['names slots without an owner', [source(AFTER), target(FROZEN, AFTER)], 'v3', '0-99'],
  ['takes those from a replica that has frozen them', [source(AFTER), source(FROZEN, AFTER)], 'source v3', ''],
  ['does not take them from a replica that lags', [source(AFTER), source(FIRST_MAP, AFTER)], 'v3', '0-99'],
  ['names the slots of a missing root shard', [target(AFTER)], 'target', '100-16383'],
])('a restore of shards %s', async (_, replicas, keys, missing) => {
  const backups: Backup[] = [];
  onTestFinished(async () => void (await Promise.all(backups.map(backup => backup.close()))));
  for (const replica of replicas) {
    maker.shard = replica;
    backups.push(await Backup.open(await maker.make([])));
  }
  const sources = await chooseSources(backups);
  const found: string[] = [];
  for await (const { key } of new StrongRecords(sources).read()) found.push(String(key).slice(MOVES.length));
  expect([found.sort().join(' '), formatRanges(sources.get(3)!.missing)]).toEqual([keys, missing]);
});

it('a strong keyspace without keys needs no database in the target', async () => {
  const backup = await Backup.open(await maker.make([], undefined, {}, () => {}));
  onTestFinished(() => backup.close());
  expect([(await backup.strongReplicas()).length, await backup.dbs()]).toEqual([1, new Set()]);
});
