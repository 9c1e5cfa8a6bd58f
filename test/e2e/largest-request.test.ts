// @module-tag slow
// @module-tag heavy
import type { Redis } from 'ioredis';
import { beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { runAllSteps } from '../../src/lib/steps.ts';
import { CheckpointStore } from '../../src/tools/follow/checkpoint-store.ts';
import { ClusterConnection } from '../../src/tools/follow/cluster-connection.ts';
import { RestoreTarget } from '../../src/tools/restore/restore-target.ts';
import { collectionPart, dividedDocument, jsonValue } from '../../src/tools/value-parts.ts';
import { ValueRestorer } from '../../src/tools/value-restorer.ts';
import { Meter } from '../../src/types/dataset/meter.ts';
import { splitIntoChunks } from '../../src/types/json/text/chunks.ts';
import { ON_DISK, sharedCluster } from './test-cluster.ts';

/** Leaves a node 64 MiB of working memory. */
const SMALL_CONTAINER = { COTERIE_MEMORY_LIMIT: '192mb' };
const STRONG = 3;
const MEGABYTE = 'x'.repeat(1 << 20);

describe('A cluster with little working memory', () => {
  const cluster = sharedCluster(2, ON_DISK, { env: SMALL_CONTAINER });
  let client: Redis;
  let address: { readonly host: string; readonly port: number };
  let backups = 0;

  beforeAll(async () => {
    client = cluster.client(0);
    await client.select(STRONG);
    address = { host: '127.0.0.1', port: cluster.port };
  });
  beforeEach(() => client.flushall());

  async function restoreItself(): Promise<void> {
    const backup = String(await client.call('COTERIE', 'BACKUP', `b${++backups}`));
    await client.flushdb();
    expect(await cluster.cli('restore', '--from', backup)).toMatchObject({ status: 0 });
  }

  async function restorerIn(db: number): Promise<readonly [ValueRestorer, RestoreTarget]> {
    const target = await RestoreTarget.open(address);
    onTestFinished(() => target.close());
    await target.select(db);
    return [new ValueRestorer(target), target];
  }

  it('leaves room for the requests of other nodes, and restores a string that is larger', async () => {
    const value = Buffer.alloc(8 << 20, 'seven b');
    for (const half of [value.subarray(0, 4 << 20), value.subarray(4 << 20)]) await client.append('k', half);
    await expect(client.set('k', value)).rejects.toThrow('needs at least 97 MiB of working memory');
    await restoreItself();
    expect((await client.getBuffer('k'))?.equals(value)).toBe(true);
  });

  it.each([
    ['JSON.ARRAPPEND', '[]'],
    ['JSON.STRAPPEND', '""'],
  ])('restores a document that has outgrown the largest request through %s', async (append, empty) => {
    await client.call('JSON.SET', 'k', '$', empty);
    for (let i = 0; i < 6; i++) await client.call(append, 'k', '$', `"${MEGABYTE}"`);
    const text = await client.call('JSON.GET', 'k');
    await restoreItself();
    expect([(await client.call('JSON.GET', 'k')) === text, await client.ttl('k')]).toEqual([true, -1]);
    expect(await client.dbsize()).toBe(1);
  });

  it.each([0, STRONG])('skips a value with too large an element, but reads it to its end: database %i', async db => {
    const [restorer, target] = await restorerIn(db);
    const key = Buffer.from('k');
    let isRead = false;
    function* parts() {
      for (const [i, value] of ['a', MEGABYTE.repeat(6), 'b', 'c'].entries())
        yield collectionPart('hash', [[`f${i}`, value]]);
      isRead = true;
    }
    await restorer.restore(key, Buffer.from('old'), undefined);
    const failure = await restorer.restore(key, { type: 'hash', parts: parts() }, undefined);
    await restorer.restore(Buffer.from('next'), Buffer.from('v'), undefined);
    expect([failure?.kind, isRead, await target.request(['GET', key])]).toEqual(['unfit', true, 'old']);
    expect(await target.request(['DBSIZE'])).toBe(2);
  });

  it('keeps the old value if a write is refused only when it runs', async () => {
    const [restorer, target] = await restorerIn(STRONG);
    const key = Buffer.from('k');
    await restorer.restore(key, Buffer.from('old'), undefined);
    // Each of its three APPENDs is a request below the limit.
    const failure = await restorer.restore(key, Buffer.alloc(14 << 20), undefined);
    expect([failure?.kind, await target.request(['GET', key])]).toEqual(['unfit', 'old']);
    expect(await target.request(['DBSIZE'])).toBe(1);
  });

  it('divides a document that fits into a request, but not into the heap', async () => {
    const [restorer, target] = await restorerIn(STRONG);
    const object = Object.fromEntries(Array.from({ length: 4_096 }, (_, i) => [i.toString(36), 0]));
    const text = Buffer.from(JSON.stringify(Array(150).fill(object)));
    const document = jsonValue(() => runAllSteps(splitIntoChunks(text, 0, new Meter())));
    expect(await restorer.restore(Buffer.from('k'), document, undefined)).toBeUndefined();
    expect(await target.request(['JSON.ARRLEN', 'k'])).toBe(150);
  });

  it('restores many collections of tiny elements', async () => {
    const [restorer, target] = await restorerIn(STRONG);
    const list = { type: 'list', parts: [collectionPart('list', Array(1_000).fill(['1']))] } as const;
    for (let i = 0; i < 400; i++) await restorer.restore(Buffer.from(`k${i}`), list, undefined);
    expect(await target.request(['EXISTS', 'k0', 'k399'])).toBe(2);
  });

  it('publishes no document whose first parts were evicted', async () => {
    const [restorer, target] = await restorerIn(STRONG);
    const members = Array.from({ length: 400 }, (_, i) => [`m${i}`, MEGABYTE.slice(0, 10_000)]);
    const text = Buffer.from(JSON.stringify(Object.fromEntries(members)));
    const divided = dividedDocument(runAllSteps(splitIntoChunks(text, 0, new Meter())));
    async function* interrupted() {
      let count = 0;
      for await (const part of divided.parts) {
        if (count++ === 3) await target.finish().then(() => client.flushdb());
        yield part;
      }
    }
    const failure = await restorer.restore(Buffer.from('k'), { ...divided, parts: interrupted() }, undefined);
    expect([failure?.kind, await target.request(['DBSIZE'])]).toEqual(['broken', 0]);
  });

  it('makes import --follow stop at a transaction that can never fit', async () => {
    const connection = new ClusterConnection(address, STRONG, expect.fail);
    onTestFinished(() => connection.close());
    const store = new CheckpointStore(connection, STRONG);
    await store.open();
    const writes = Array.from({ length: 6 }, (_, i) => ['SET', `k${i}`, MEGABYTE]);
    await expect(store.commit(writes, undefined)).rejects.toThrow('give the nodes more memory');
  });
});
