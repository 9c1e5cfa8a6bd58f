// @module-tag heavy
import type { Redis } from 'ioredis';
import { expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { sharedCluster, untilConverged } from './test-cluster.ts';

const cluster = sharedCluster(3);

it.each([0, 1, 2])('no counter of database %i loses its TTL to a DEL through another node', async db => {
  const [a, b] = [cluster.client(0, db), cluster.client(1, db)];
  const keys = Array.from({ length: 50 }, (_, i) => `attempts:${i}`);
  const converged = () => untilConverged(a, db);
  const fail = async (key: string): Promise<void> => {
    if ((await b.incr(key)) === 1) await b.expire(key, 900);
  };
  await Promise.all(keys.map(fail));
  await converged();
  for (const key of keys) await Promise.all([a.del(key), fail(key)]);
  await converged();
  expect(await Promise.all(keys.map(key => a.ttl(key)))).not.toContain(-1);
});

it('counters, fields and HyperLogLogs do not grow with the restarts of a node', SLOW, async () => {
  const dbs = [0, 1, 2];
  const keys = Array.from({ length: 20 }, (_, i) => `lasting:${i}`);
  let updates = 0;
  const update = async (element: number | string = updates): Promise<void> => {
    updates++;
    // New connections have no session, whose timeout a busy machine could exceed.
    const clients = dbs.map(db => cluster.client(0, db));
    const updatesOf = (client: Redis, key: string) => [
      client.incr(key),
      client.hincrby(`${key}:h`, 'f', 1),
      client.pfadd(`${key}:p`, element),
    ];
    await Promise.all(clients.flatMap(client => keys.flatMap(key => updatesOf(client, key))));
    for (const db of dbs) await untilConverged(clients[db]!, db);
    for (const client of clients) client.disconnect();
  };
  const restart = async (): Promise<void> => {
    await cluster.restart('SIGKILL', [cluster.nodes[0]!]);
    await update();
  };
  /** Of a node that keeps running. */
  const observer = cluster.client(1);
  const usedBytes = async (): Promise<readonly number[]> => {
    const keyspaces = (await observer.call('COTERIE', 'KEYSPACES')) as readonly (string | number)[][];
    return dbs.map(db => Number(keyspaces[db]![keyspaces[db]!.indexOf('used-bytes') + 1]));
  };

  await update();
  for (let i = 0; i < 3; i++) await restart();
  const withFourTotals = await usedBytes();
  for (let i = 0; i < 3; i++) await restart();
  const withSevenTotals = await usedBytes();
  for (const db of dbs) expect(withSevenTotals[db]).toBeGreaterThan(withFourTotals[db]!);
  // Not `until`, which would ignore a failed increment. A known element leaves the HyperLogLogs as they are.
  while ((await usedBytes()).some((bytes, db) => bytes >= withSevenTotals[db]!)) await update(0);
  await update('new');
  // Two totals are left, and three more entries of the version vector, which has at most eight.
  for (const [db, bytes] of (await usedBytes()).entries()) expect(bytes).toBeLessThanOrEqual(withFourTotals[db]!);
  for (const db of dbs) {
    const client = cluster.client(2, db);
    const values = await Promise.all(keys.flatMap(key => [client.get(key), client.hget(`${key}:h`, 'f')]));
    expect(new Set(values)).toEqual(new Set([String(updates)]));
  }
});
