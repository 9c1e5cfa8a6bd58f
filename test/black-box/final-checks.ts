import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Cluster } from './cluster.ts';
import type { Connection } from './connection.ts';
import { type Content, contentsOf, differenceOf, inOnlyOne, scanKeys } from './contents.ts';
import type { NodeProcess } from './node-process.ts';
import { DATABASES, QUORUM, STRONG } from './outcome.ts';
import { type Args, shown, stringsOf, succeeded } from './resp.ts';
import type { Rng } from './rng.ts';
import { historyOf, SHARED, type Stage } from './stage.ts';
import { Finding } from './watchdog.ts';

const KEYS_PER_READ = 200;

/** The expiry of a deleted collection stays until it is over (docs/using/leaderless.md#concurrent-writes). */
const MAX_LEFT_BYTES = 256 << 10;

/** The keys of each database. */
export type Dataset = ReadonlyMap<number, ReadonlyMap<string, Content>>;

/** What every replica must hold: Redis's keys, and where Redis cannot know, those of the first node. */
export async function expectedDataset(stage: Stage): Promise<Dataset> {
  const isKnown = (key: string): boolean => !key.startsWith(SHARED) && !stage.uncertainKeys.has(key);
  const dataset = new Map<number, Map<string, Content>>();
  for (const db of DATABASES) {
    const redis = stage.connectToRedis(db);
    const known = await readKeys(stage, redis, isKnown);
    redis.close();
    const others = await stage.cluster.nodes[0]!.visit(db, each => readKeys(stage, each, key => !isKnown(key)));
    dataset.set(db, new Map([...known, ...others]));
    stage.tally.add('final keys', known.size);
  }
  return dataset;
}

/** Reads every key from each node's own replica. */
export async function checkReplicas(stage: Stage, cluster: Cluster, dataset: Dataset, when: string): Promise<void> {
  const check = async (node: NodeProcess, db: number): Promise<void> => {
    const expected = dataset.get(db)!;
    const actual = await node.visit(db, async connection => {
      if (db === QUORUM) await connection.must('COTERIE', 'CONSISTENCY', 'READ', 'ONE');
      return readKeys(stage, connection, () => true);
    });
    for (const key of new Set([...expected.keys(), ...actual.keys()])) {
      const difference = differenceOf(expected.get(key) ?? MISSING, actual.get(key) ?? MISSING);
      if (difference === undefined) continue;
      const source = key.startsWith(SHARED) || stage.uncertainKeys.has(key) ? 'n1 at the end of the load' : 'Redis';
      throw new Finding(
        `${when}, ${shown(key)} in database ${db} of ${node.name} is not as in ${source}: ${difference}${historyOf(stage, [key])}`,
      );
    }
  };
  for (const db of DATABASES) await Promise.all(cluster.nodes.map(node => check(node, db)));
  stage.log(`${when}, all replicas are right`);
}

const MISSING: Content = { type: 'none', expiresAtMs: -2, value: '' };

/** Backs up all nodes and restores the backups into another cluster, with the CLI's subcommands. */
export async function backUpAndRestore(stage: Stage, target: Cluster): Promise<void> {
  const { cluster, watchdog } = stage;
  const run = async (subcommand: string, node: NodeProcess, ...args: Args): Promise<void> => {
    const command = [cluster.options.program, subcommand, '-p', `${node.settings.port}`, ...args];
    await watchdog
      .expect(() => `coterie ${subcommand} to end`, promisify(execFile)(process.execPath, command))
      .catch((error: Error & { stdout: string }) => {
        throw new Finding(`${error.message}${error.stdout}`);
      });
  };
  await run('backup', cluster.nodes[0]!, '--all', 'final');
  const copies = cluster.nodes.map(({ name }) => join(cluster.backupDir, 'final', name));
  await run('restore', target.nodes[0]!, '--from', ...copies);
}

/** Deletes all keys, and waits until their memory has returned and no client is left. */
export async function checkEmptying(stage: Stage, dataset: Dataset, rng: Rng): Promise<void> {
  const { cluster, watchdog } = stage;
  const flushesAll = rng.chance(0.1);
  for (const [db, contents] of dataset) {
    const keys = [...contents.keys()];
    const commands: Args[] = [];
    if (flushesAll || rng.chance(0.3)) commands.push([flushesAll ? 'FLUSHALL' : 'FLUSHDB']);
    else while (keys.length > 0) commands.push([rng.pick(['DEL', 'UNLINK']), ...keys.splice(0, rng.logUniform(5_000))]);
    if (db === STRONG) commands.push(['SCRIPT', 'FLUSH'], ['FUNCTION', 'FLUSH']);
    await rng.pick(cluster.nodes).visit(db, async connection => {
      for (const args of commands) await insist(stage, connection, args);
    });
  }
  for (const node of cluster.nodes) {
    await watchdog.until(`${node.name} to free its keys and clients`, async () => {
      const info = await node.visit(0, connection => connection.must('INFO'));
      const isFree = Number(/used_memory_dataset:(\d+)/.exec(info)![1]) <= MAX_LEFT_BYTES;
      const isIdle = /connected_clients:1\r.*blocked_clients:0\r/s.test(info) && !info.includes(':keys=');
      return isFree && isIdle
        ? undefined
        : info.match(/^(?:\w+_clients|used_memory_dataset|keyspace_\d|db\d+):.*/gm)!.join(' ');
    });
    for (const db of DATABASES) {
      const reply = await node.visit(db, connection => insist(stage, connection, ['RANDOMKEY']));
      if (reply !== '$-1\r\n')
        throw new Finding(`${node.name} has ${shown(reply)} in database ${db} after its deletion`);
    }
  }
  stage.log('memory has returned');
}

async function readKeys(
  stage: Stage,
  connection: Connection,
  isWanted: (key: string) => boolean,
): Promise<Map<string, Content>> {
  const listed = stringsOf(await insist(stage, connection, ['KEYS', '*']));
  const scanned = await persist(stage, connection, () => scanKeys(connection, '*', 2_000));
  const [odd] = inOnlyOne(listed, scanned);
  if (odd !== undefined)
    throw new Finding(`KEYS and SCAN of ${connection.peer} disagree on ${shown(odd)}${historyOf(stage, [odd])}`);
  const contents = new Map<string, Content>();
  for (const wanted = listed.filter(isWanted); wanted.length > 0;) {
    const keys = wanted.splice(0, KEYS_PER_READ);
    const read = await persist(stage, connection, () => contentsOf(connection, keys));
    for (const [i, key] of keys.entries()) contents.set(key, read[i]!);
  }
  return contents;
}

/** Repeats a read until it has a result. On a busy machine a healthy cluster may miss its own timeouts. */
async function persist<T>({ watchdog }: Stage, connection: Connection, read: () => Promise<T | undefined>): Promise<T> {
  let result: T | undefined;
  await watchdog.until(`${connection.peer} to serve reads`, async () => {
    result = await read();
    return result === undefined ? 'it is unavailable' : undefined;
  });
  return result!;
}

/** Repeats an idempotent command until it succeeds. */
async function insist({ watchdog }: Stage, connection: Connection, args: Args): Promise<string> {
  let reply: string | undefined;
  await watchdog.until(`${connection.peer} to take ${args[0]}`, async () => {
    reply = await connection.call(...args);
    return succeeded(reply) ? undefined : shown(reply);
  });
  return reply!;
}
