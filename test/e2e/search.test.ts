// @module-tag slow
import { once } from 'node:events';
import { text as readAll } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { sendRaw } from '../support/clients.ts';
import { until } from '../support/until.ts';
import { SMALL_NODE, sharedCluster, type TestNode } from './test-cluster.ts';

const cluster = sharedCluster(3, SMALL_NODE);

function connect(node: TestNode | number) {
  const client = cluster.client(node, 3);
  const call = (line: string, ...more: readonly (string | Buffer)[]) => {
    const [name, ...args] = line.split(' ');
    return client.call(name!, ...args, ...more) as Promise<unknown>;
  };
  const count = async (index: string, query = '*'): Promise<number> =>
    Number(/\d+/.exec(JSON.stringify(await call(`FT.SEARCH ${index} ${query} LIMIT 0 0`))));
  return { client, call, count };
}

it('other keyspaces say where search works', () =>
  expect(cluster.client(0).call('FT._LIST')).rejects.toThrow('SELECT 3'));

it('large documents are found and returned whole, also after clients have left in the middle', async () => {
  const { call, count } = connect(0);
  const text = Array.from({ length: 200_000 }, (_, i) => `word${i % 50_000}`).join(' ');
  await call('FT.CREATE large PREFIX 1 large: SCHEMA text TEXT');
  await call('HSET large:1 text', text, 'attachment', 'x'.repeat(8 << 20));
  for (const { client, call: send } of [0, 1, 2].map(connect)) {
    await client.ping();
    send('FT.SEARCH large *ord*').catch(() => {});
    client.disconnect();
  }
  expect(await count('large', 'word49999')).toBe(1);
  expect(JSON.stringify(await connect(1).call('FT.SEARCH large word4*')).includes(text)).toBe(true);
  // The limit is only this node's, which applies it to its own voter. The key alone fits, and is indexed after its write.
  await until('n1 votes', async () => String(await call('COTERIE GROUPS')).includes('n1,voter,yes'));
  const usedBytes = async () => Number(/used_memory_dataset:(\d+)/.exec(String(await call('INFO memory')))![1]);
  await until('n1 has indexed the document', async () => (await usedBytes()) > 12 << 20);
  await call('CONFIG SET maxmemory 11mb');
  await expect(call('HSET large:2 text small')).rejects.toThrow('OOM');
  expect(await count('large')).toBe(1);
  await call('FT.DROPINDEX large DD');
  await call('CONFIG SET maxmemory 0');
});

it('a search that would take minutes lets writes pass, and ends with its client', async () => {
  const [{ call, count }, searcher] = [connect(0), connect(0)];
  await call('FT.CREATE slow PREFIX 1 slow: SCHEMA text TEXT');
  await call('HSET slow:1 text', Array.from({ length: 30_000 }, (_, i) => `word${i}`).join(' '));
  expect(await count('slow')).toBe(1);
  const id = await searcher.call('CLIENT ID');
  const search = searcher.call(`FT.SEARCH slow ${'*zz*|'.repeat(8_000)}x TIMEOUT 0`).catch(String);
  await until('it has begun', async () => String(await call(`CLIENT LIST ID ${id}`)).includes('cmd=ft.search'));
  expect(await count('slow')).toBe(1);
  for (let i = 2; i <= 10; i++) await call(`HSET slow:${i} text new`);
  // This transaction has to wait for the search. Its client sends a further command, and leaves.
  const leaving = sendRaw(cluster.port, 'SELECT 3\r\nMULTI\r\nDEL slow:2\r\nFT.SEARCH slow new\r\nEXEC\r\n');
  await once(leaving, 'readable');
  expect(await readAll(leaving.end('PING\r\n'))).toContain('-UNAVAILABLE');
  searcher.client.disconnect();
  expect([await search, await count('slow', 'new')]).toEqual([expect.stringMatching(/closed|closing/), 9]);
});

it('each node finds each acknowledged write, also right after the leader is killed', async () => {
  const nodes = await cluster.leaderFirst();
  const [writer, ...readers] = nodes.map(connect);
  await writer!.call('FT.CREATE notes ON JSON SCHEMA $.n AS n NUMERIC');
  for (let n = 1; n <= 100; n++) {
    await writer!.call(`JSON.SET note:${n} $ {"n":${n}}`);
    expect(await readers[n % 2]!.count('notes')).toBe(n);
  }
  await writer!.call('DEL note:1');
  await nodes[0].end('SIGKILL');
  const counts: number[] = [];
  for (const { count } of readers) await until('a search succeeds', async () => counts.push(await count('notes')) > 0);
  expect(counts).toEqual([99, 99]);
});
