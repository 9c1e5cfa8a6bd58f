import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import KeyvRedis from '@keyv/redis';
import { createCache } from 'cache-manager';
import { RedisStore } from 'connect-redis';
import session from 'express-session';
import { Redis } from 'ioredis';
import Keyv from 'keyv';
import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible';
import { createClient, createSentinel } from 'redis';
import Redlock from 'redlock';

/** Uses a package as its users do, and returns all results. */
export type Program = (url: string) => Promise<unknown>;

/** Popular Node.js packages that use Redis, by name. */
export const NODE_PROGRAMS: Readonly<Record<string, Program>> = {
  'connect-redis with express-session': countVisits,
  keyv: useKeyv,
  'cache-manager': useCacheManager,
  'rate-limiter-flexible with ioredis': url => withClient(new Redis(url), client => limitRate(client, false)),
  'rate-limiter-flexible with node-redis': async url => {
    const client = await createClient({ url }).connect();
    try {
      return await limitRate(client, true);
    } finally {
      client.destroy();
    }
  },
  redlock: url => withClient(new Redis(url), lockTwice),
};

/** Uses clients that are configured for Redis Sentinel. @param url the sentinel's, with the database. */
export async function useSentinel(url: string): Promise<unknown> {
  const { hostname: host, port, pathname } = new URL(url);
  const sentinel = { host, port: Number(port) };
  const [db, name] = [Number(pathname.slice(1)), 'mymaster'];
  const first = new Redis({ sentinels: [sentinel], name, db });
  await first.set('sentinel', 'works');
  first.disconnect();
  const nodeClientOptions = { database: db };
  const second = await createSentinel({ name, sentinelRootNodes: [sentinel], nodeClientOptions }).connect();
  const found = [await second.get('sentinel'), await second.del('sentinel')];
  second.destroy();
  return found;
}

async function withClient(client: Redis, use: (client: Redis) => Promise<unknown>): Promise<unknown> {
  try {
    return await use(client);
  } finally {
    client.disconnect();
  }
}

/** A web server that counts a visitor's requests in the session. */
async function countVisits(url: string): Promise<unknown> {
  const client = await createClient({ url }).connect();
  const store = new RedisStore({ client, prefix: 'visits:' });
  const handle = session({ store, secret: 'secret', resave: false, saveUninitialized: false });
  const server = createServer((request, response) => {
    // The types are those of Express, which these two functions do not need.
    handle(request as never, response as never, () => {
      const visitor = (request as unknown as { session: session.Session & { count?: number } }).session;
      if (request.url === '/logout') {
        visitor.destroy(() => response.end('bye'));
        return;
      }
      visitor.count = (visitor.count ?? 0) + 1;
      response.end(String(visitor.count));
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  try {
    const first = await fetch(address);
    const headers = { cookie: first.headers.get('set-cookie')!.split(';')[0]! };
    const visits = [await first.text(), await (await fetch(address, { headers })).text()];
    const sessions = [await store.length(), (await store.all()).length];
    const goodbye = await (await fetch(`${address}/logout`, { headers })).text();
    const left = await store.ids();
    await store.clear();
    return { visits, sessions, goodbye, left };
  } finally {
    server.close();
    client.destroy();
  }
}

async function useKeyv(url: string): Promise<unknown> {
  const keyv = new Keyv({ store: new KeyvRedis(url), namespace: 'keyv' });
  await keyv.set('a', { nested: [1, 'ü'] }, 60_000);
  await keyv.setMany([
    { key: 'b', value: 2 },
    { key: 'c', value: null },
  ]);
  const values = await keyv.getMany(['a', 'b', 'c', 'none']);
  const deleted = [await keyv.delete('a'), await keyv.delete('none')];
  const entries: unknown[] = [];
  for await (const entry of keyv.iterator()) entries.push(entry);
  await keyv.clear();
  const after = await keyv.get('b');
  await keyv.disconnect();
  return { values, deleted, entries: entries.sort(), after };
}

async function useCacheManager(url: string): Promise<unknown> {
  const cache = createCache({ stores: [new Keyv({ store: new KeyvRedis(url) })] });
  let computed = 0;
  const compute = async (): Promise<number> => ++computed;
  const wrapped = [await cache.wrap('once', compute, 60_000), await cache.wrap('once', compute, 60_000)];
  await cache.mset<unknown>([
    { key: 'x', value: [1, 2], ttl: 60_000 },
    { key: 'y', value: 'text' },
  ]);
  const isExpiring = ((await cache.ttl('x')) ?? 0) > 0;
  await cache.del('y');
  const values = await cache.mget(['x', 'y']);
  await cache.clear();
  const after = await cache.get('x');
  await cache.disconnect();
  return { wrapped, isExpiring, values, after };
}

async function limitRate(storeClient: unknown, useRedisPackage: boolean): Promise<unknown> {
  const limiter = new RateLimiterRedis({
    storeClient,
    useRedisPackage,
    keyPrefix: `rate ${useRedisPackage}`,
    points: 2,
    duration: 60,
    blockDuration: 60,
  });
  const remaining: (number | string)[] = [];
  for (let i = 0; i < 4; i++) {
    const result = await limiter.consume('visitor').catch((error: unknown) => error);
    if (!(result instanceof RateLimiterRes)) throw result;
    remaining.push(result.remainingPoints, result.consumedPoints);
  }
  const rewarded = (await limiter.reward('visitor', 1)).consumedPoints;
  const isKnown = (await limiter.get('visitor')) !== null;
  return { remaining, rewarded, isKnown, deleted: await limiter.delete('visitor') };
}

/** Takes and releases a lock with Redlock. */
export async function takeLock(clients: readonly Redis[]): Promise<unknown> {
  const redlock = new Redlock(clients as unknown as Redlock.CompatibleRedisClient[], { retryCount: 3 });
  const lock = await redlock.lock('lock:report', 30_000);
  await lock.unlock();
  return lock;
}

async function lockTwice(client: Redis): Promise<unknown> {
  const redlock = new Redlock([client as unknown as Redlock.CompatibleRedisClient], { retryCount: 0 });
  const tryLock = (resource: string | string[]) =>
    redlock.lock(resource, 30_000).then(
      lock => lock,
      (error: Error) => error.name,
    );
  const lock = await redlock.lock(['lock:a', 'lock:b'], 30_000);
  const whileLocked = await tryLock('lock:b');
  const extended = await lock.extend(60_000);
  await extended.unlock();
  const afterwards = await redlock.lock('lock:b', 30_000);
  await afterwards.unlock();
  const unlockedTwice = await afterwards.unlock().then(
    () => 'unlocked',
    (error: Error) => error.name,
  );
  return { whileLocked, unlockedTwice };
}
