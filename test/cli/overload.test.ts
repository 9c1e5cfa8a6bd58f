// @module-tag slow
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { beforeAll, describe, expect, it } from 'vitest';
import { sharedCluster } from '../e2e/test-cluster.ts';
import { clientOf, sendRaw } from '../support/clients.ts';
import { freePortRange } from '../support/free-ports.ts';
import { until } from '../support/until.ts';
import { startCoterie } from './coterie-process.ts';
import { aofOf, run, temporaryDir } from './server-process.ts';

const MIB = 1 << 20;
const SMALL = { COTERIE_MEMORY_LIMIT: '192mb' };

describe('A node with 64 MiB of working memory', () => {
  const cluster = sharedCluster(1, ['--request-timeout', '30s'], { env: SMALL });
  let port: number;

  beforeAll(async () => {
    port = cluster.port;
    await until('it serves', async () => (await run(port, 'SELECT 3', 'SET small v'))[1] === 'OK');
  });

  const untilLogged = (text: string) => until(text, () => cluster.nodes[0]!.output.includes(text));
  const client = (db = 3): Redis => clientOf(port, { db, retryStrategy: () => null });

  it.each([0, 3])('skips a command that can never fit, and keeps the connection, in database %d', async db => {
    const redis = client(db);
    // The value must not be mistaken for commands.
    const value = Buffer.alloc(12 * MIB, '*1\r\n$4\r\nQUIT\r\n');
    const keys = Array<string>(200_000).fill('k');
    const replies = await redis.pipeline().incr('n').set('k', value).incr('n').exec();
    expect(replies!.map(([error, reply]) => error?.message ?? reply)).toEqual([1, expect.stringMatching(/^OOM/), 2]);
    await expect(redis.del(keys)).rejects.toThrow(/^OOM .* heap for its arguments/);
    await expect(redis.multi().incr('n').set('k', value).exec()).rejects.toThrow(/^EXECABORT/);
    expect(await redis.get('n')).toBe('2');
  });

  it('runs large commands that only fit in turn, after it has closed a client that stopped in the middle of one', async () => {
    const value = 'x'.repeat(5 * MIB);
    for (let i = 0; i < 2; i++) sendRaw(port, `*2\r\n$4\r\nECHO\r\n$${6 * MIB}\r\n${value}`);
    const admin = client();
    const queuedBytes = async (): Promise<number> => Number(/mem_clients_normal:(\d+)/.exec(await admin.info())![1]);
    await until('both have been read', async () => (await queuedBytes()) >= 8 * MIB);
    const writes = Array.from({ length: 6 }, () => client().set('large', value));
    expect(await admin.get('small')).toBe('v');
    expect(new Set(await Promise.all(writes))).toEqual(new Set(['OK']));
    await untilLogged('unfinished command holds memory');
  });

  it('keeps clients whose large commands wait for CLIENT PAUSE', async () => {
    const writers = Array.from({ length: 30 }, () => client());
    await Promise.all(writers.map(writer => writer.ping()));
    await client().client('PAUSE', 7_000, 'WRITE');
    const writes = writers.map(writer => writer.set('large', Buffer.alloc(MIB / 2)));
    expect(new Set(await Promise.all(writes))).toEqual(new Set(['OK']));
  });

  it('closes clients that together leave too many replies unread, and serves the others', async () => {
    const redis = client();
    await redis.set('large', Buffer.alloc(6 * MIB));
    for (let i = 0; i < 20; i++) sendRaw(port, `SELECT 3\r\n${'GET large\r\n'.repeat(5)}`);
    await untilLogged('unread replies hold memory');
    expect(await redis.get('small')).toBe('v');
  });
});

it('A first load runs a command that a client could not', async () => {
  const [dir, port] = [temporaryDir(), await freePortRange(1)];
  writeFileSync(join(dir, 'appendonly.aof'), aofOf(`SETRANGE loaded ${12 * MIB} x`));
  const flags = ['--bind', '127.0.0.1', '--port', String(port), '--dir', dir, '--appendonly', 'yes'];
  const server = startCoterie(['server', ...flags], SMALL);
  await server.printed(/Ready to accept connections/);
  const replies = await run(port, 'STRLEN loaded', `SETRANGE new ${12 * MIB} x`);
  expect(replies).toEqual([12 * MIB + 1, expect.stringMatching(/^-OOM/)]);
});
