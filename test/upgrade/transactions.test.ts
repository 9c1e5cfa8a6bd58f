import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { expect, inject, it, onTestFinished } from 'vitest';
import { temporaryDir } from '../cli/server-process.ts';
import { TestCluster } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { extractRelease } from './old-program.ts';

const DATABASES = [0, 1, 2];
const INCREMENT = "return redis.call('INCR', KEYS[1])";
const RACES = 50;

it('Databases 0 to 2 work as in 0.7.0 until its last node is upgraded, and then run scripts, route writes and expire fields', async () => {
  const dir = temporaryDir();
  // On a busy machine the default timeouts pass although nothing is wrong.
  const timeouts = ['--request-timeout', '10s', '--session-timeout', '10s'];
  const cluster = await TestCluster.create(3, name => [...timeouts, '--data-dir', join(dir, name)]);
  onTestFinished(() => cluster.stop());
  const { nodes } = cluster;
  const oldProgram = extractRelease('0.7.0');
  for (const node of nodes) Object.assign(node, { program: oldProgram }).start();
  await cluster.untilWhole();

  const clientsOf = (db: number): readonly Redis[] => nodes.map((_, index) => cluster.client(index, db));
  const untilConverged = (client: Redis) =>
    until('the replicas are equal', async () => (await client.call('COTERIE', 'CONVERGED')) === 0);
  let rounds = 0;

  /** Commands, a MULTI in one slot and a MULTI across slots, through every node. */
  async function expectWrites(db: number): Promise<void> {
    const clients = clientsOf(db);
    for (const [index, client] of clients.entries()) {
      const key = `key:${rounds}:${index}`;
      expect([await client.set(key, 'v', 'NX'), await client.sadd('keys', key)]).toEqual(['OK', 1]);
      const oneSlot = client.multi().hincrby('{a}hash', 'hits', 1).expire('{a}hash', 3_600).incr('{a}hits');
      const twoSlots = client.multi().incr('{a}hits').incr('{b}hits');
      for (const multi of [oneSlot, twoSlots]) for (const [error] of (await multi.exec())!) expect(error).toBeNull();
    }
    for (const [index, client] of clients.entries()) {
      await client.hset('session', `node${index}`, rounds);
      await client.hset(`session:${rounds}`, `node${index}`, rounds);
    }
    await untilConverged(clients[0]!);
    const count = nodes.length * rounds;
    for (const client of clients) {
      expect(await client.mget('{a}hits', '{b}hits')).toEqual([`${2 * count}`, `${count}`]);
      expect([await client.hget('{a}hash', 'hits'), await client.scard('keys')]).toEqual([`${count}`, count]);
      for (const key of ['session', `session:${rounds}`])
        expect(await client.hvals(key)).toEqual(nodes.map(() => `${rounds}`));
    }
  }

  for (const upgraded of nodes) {
    rounds++;
    for (const db of DATABASES) {
      await expectWrites(db);
      for (const [index, client] of clientsOf(db).entries()) {
        const advice = nodes[index]!.program === oldProgram ? /SELECT 3/ : /all nodes to run 0.8.0 or later/;
        await expect(client.eval(INCREMENT, 1, 'scripted')).rejects.toThrow(advice);
        await expect(client.call('HEXPIRE', 'session', 100, 'FIELDS', 1, 'node0')).rejects.toThrow(/^ERR/);
        await expect(client.append('appended', 'x')).rejects.toThrow(advice);
      }
    }
    expect(await upgraded.end('SIGTERM'), upgraded.output).toBe(0);
    Object.assign(upgraded, { program: inject('program') }).start();
    await cluster.untilWhole();
  }

  rounds++;
  for (const db of DATABASES) {
    await expectWrites(db);
    const clients = clientsOf(db);
    await Promise.all(clients.map(client => client.eval(INCREMENT, 1, 'scripted')));
    await untilConverged(clients[0]!);
    expect([await clients[0]!.get('scripted'), await clients[0]!.append('appended', 'x')]).toEqual(['3', 1]);
    expect(await clients[0]!.call('HEXPIRE', 'session', 100, 'FIELDS', 1, 'node0')).toEqual([1]);
  }
  const [eventual, quorum] = [clientsOf(0), clientsOf(1)];
  for (let race = 0; race < RACES; race++) {
    const key = `race:${race}`;
    expect((await Promise.all(eventual.map(client => client.eval(INCREMENT, 1, key)))).toSorted()).toEqual([1, 2, 3]);
    expect((await Promise.all(quorum.map(client => client.setnx(key, 'v')))).toSorted()).toEqual([0, 0, 1]);
  }
  for (const { output } of nodes) expect(output).not.toMatch(/malformed|cannot be read/i);

  await nodes[2]!.end('SIGTERM');
  rmSync(join(dir, nodes[2]!.name), { recursive: true });
  Object.assign(nodes[2]!, { program: oldProgram }).start();
  await until('the older node is refused', () => nodes[0]!.output.includes('upgrade the older node'));
});
