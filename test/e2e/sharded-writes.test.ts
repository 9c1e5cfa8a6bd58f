// @module-tag slow
import { writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { CHECKPOINT_KEY } from '../../src/protocol/redis/key-limits.ts';
import { RestoreTarget } from '../../src/tools/restore/restore-target.ts';
import { collectionPart } from '../../src/tools/value-parts.ts';
import { ValueRestorer } from '../../src/tools/value-restorer.ts';
import { aofOf, run, ServerProcess, temporaryDir } from '../cli/server-process.ts';
import { freePort } from '../support/free-ports.ts';
import { deliverLate, proxyTo } from './request-proxy.ts';
import { reshard, shardsField, untilShards } from './shards-of.ts';
import { PRESET, sharedCluster, startCluster } from './test-cluster.ts';

const ITEMS = ['first', 'second', 'third'];

async function restoreList(port: number): Promise<void> {
  const target = await RestoreTarget.open({ host: '127.0.0.1', port });
  onTestFinished(() => target.close());
  await target.select(0);
  const parts = ITEMS.map(item => collectionPart('list', [[item]]));
  expect(
    await new ValueRestorer(target).restore(Buffer.from('list'), { type: 'list', parts }, undefined),
  ).toBeUndefined();
  await target.finish();
}

/** A proxy that runs the transaction with the second item, calls `meanwhile`, and replies that the outcome is unknown. */
function uncertainProxy(port: number, meanwhile = async (): Promise<void> => {}): Promise<number> {
  return proxyTo(port, 'second', async (batch, node, client) => {
    await deliverLate(batch, node);
    await meanwhile();
    node.on('data', reply => client.write(reply));
    client.write('-INDETERMINATE no leader\r\n'.repeat(String(batch).match(/^\*\d+\r$/gm)!.length));
  });
}

it('a restore continues exactly once when its keyspace becomes sharded, and is not counted as an obstacle', async () => {
  const cluster = await startCluster(1, PRESET);
  const { port } = cluster;
  await restoreList(await uncertainProxy(port, () => reshard(port, 2)));
  expect(await run(port, 'LRANGE list 0 -1', 'DBSIZE')).toEqual([ITEMS, 1]);
  expect(await shardsField(port, 'would-refuse')).toEqual([]);
});

it('a keyspace is not sharded during import --follow', async () => {
  const cluster = await startCluster(1, PRESET);
  const replies = await run(cluster.port, 'SELECT 2', `SET ${CHECKPOINT_KEY} {}`);
  expect(replies).toEqual(['OK', 'OK']);
  expect(await run(cluster.port, 'COTERIE RESHARD 0 2')).toEqual([expect.stringContaining('cut over first')]);
});

describe('With shards', () => {
  const cluster = sharedCluster(1, [PRESET, '--shards', '3']);
  let port: number;
  beforeAll(async () => {
    port = cluster.port;
    await untilShards(port, 3);
  });
  beforeEach(() => run(port, 'FLUSHALL'));

  it('a part with an unknown outcome is added once', async () => {
    await restoreList(await uncertainProxy(port));
    expect(await run(port, 'LRANGE list 0 -1', 'DBSIZE')).toEqual([ITEMS, 1]);
  });

  it('a restore advances in a slot in which a client keeps deleting keys', async () => {
    const proxy = await proxyTo(port, 'EXEC', async (batch, node) => {
      await run(port, 'SET {list}job 1', 'DEL {list}job');
      node.write(batch);
    });
    await restoreList(proxy);
    expect(await run(port, 'LRANGE list 0 -1', 'DBSIZE')).toEqual([ITEMS, 1]);
  });

  it('a restore cancels the writes that an earlier one has left in a stalled node', async () => {
    let held!: [Buffer, Socket];
    const proxy = await proxyTo(port, 'RENAME', (batch, node, client) => {
      held = [batch, node];
      client.destroy();
    });
    await expect(restoreList(proxy)).rejects.toThrow('stopped responding');
    await restoreList(port);
    await run(port, 'SET list newer');
    await deliverLate(...held);
    expect(await run(port, 'GET list')).toEqual(['newer']);
  });

  it('import --follow is refused before it deletes anything', async () => {
    await run(port, 'SET k v');
    const { status, stderr } = await cluster.cli('import', '--follow', '--replace', `redis://127.0.0.1:${port}`);
    expect([status, stderr]).toEqual([
      1,
      expect.stringMatching(/^coterie: import --follow needs a keyspace with one shard.*\n$/),
    ]);
    expect(await run(port, 'GET k')).toEqual(['v']);
  });
});

it('the first load replays commands across slots, and the keyspace is sharded afterwards', async () => {
  const dir = temporaryDir();
  const rotation = aofOf('RENAME a b', 'INCR b', 'RENAME b a');
  writeFileSync(
    join(dir, 'appendonly.aof'),
    Buffer.concat([aofOf('SET a 0'), ...Array(5_000).fill(rotation), aofOf('SWAPDB 0 1')]),
  );
  const port = await freePort();
  await new ServerProcess(dir, port, '--appendonly', 'yes', '--shards', '2').ready();
  await untilShards(port, 2);
  expect(await run(port, 'DBSIZE', 'SELECT 1', 'GET a')).toEqual([0, 'OK', '5000']);
  expect(await shardsField(port, 'would-refuse')).toEqual([]);
});
