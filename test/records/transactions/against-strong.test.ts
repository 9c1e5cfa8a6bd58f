import { describe, expect, it } from 'vitest';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { isLong, slowUnlessFirst } from '../../support/long.ts';
import { pairs } from '../crdt/crdt-nodes.ts';
import { defaultNodes, scriptOf } from './transaction-nodes.ts';

const KEYS = ['{t}a', '{t}b', '{t}c'];
const ROUNDS = isLong ? 5_000 : 150;

/** K is a key, F a field, and N a small number. Expiry times are absolute, so that both keyspaces get the same. */
const COMMANDS =
  `SET K N, SET K x, SET K N NX PXAT T, SET K N KEEPTTL, SET K N IFEQ N, INCREX K BYINT N, GETDEL K, GET K, INCR K, INCRBY K N, DECRBY K N,
  INCRBYFLOAT K 0.5, APPEND K N, SETRANGE K N x, SETBIT K N 1, MSET K N K N, MSETNX K N K N, DEL K, DEL K K, DELEX K IFEQ N,
  EXISTS K K, TYPE K, PEXPIREAT K T, PEXPIREAT K T NX, PEXPIREAT K 1, PERSIST K, PEXPIRETIME K, RENAME K K, COPY K K REPLACE,
  HSET K F N, HSET K F N F x, HSETNX K F N, HINCRBY K F N, HINCRBY K F N, HDEL K F, HDEL K F F F, HGET K F, HLEN K,
  SADD K F F, SREM K F F, SMOVE K K F, SCARD K, SUNIONSTORE K K K, SINTERSTORE K K K, ZADD K N F, ZADD K GT N F,
  ZINCRBY K N F, ZREM K F F, ZPOPMIN K, ZREMRANGEBYSCORE K 0 N, ZRANGE K 0 2 WITHSCORES, ZUNIONSTORE K 2 K K`.split(
    /,\s+/,
  );

const CONTENT = {
  string: 'GET K',
  hash: 'HGETALL K',
  set: 'SMEMBERS K',
  zset: 'ZRANGE K 0 -1 WITHSCORES',
  none: 'GET K',
};

function stateOf(client: Client): unknown {
  return KEYS.map(key => {
    const type = client.call(`TYPE ${key}`).slice(1) as keyof typeof CONTENT;
    const content = client.call(CONTENT[type].replace('K', key)).split(/ \$\d+ /);
    const elements =
      type === 'hash' ? content.flatMap((field, i) => (i % 2 === 1 ? `${field}=${content[i + 1]}` : [])) : content;
    return [type, elements.sort().join(), client.call(`PEXPIRETIME ${key}`)];
  });
}

describe.each([0, 1, 2])('in database %i', db => {
  it(
    'random transactions and scripts give the replies and leave the keys of a strong keyspace',
    slowUnlessFirst(db),
    () => {
      const nodes = defaultNodes(4);
      const random = new SeededRandom(db + 1);
      const pick = <T>(items: readonly T[]): T => items[randomBelow(random, items.length)]!;
      const clients = [...nodes.nodes.keys()].map(name => nodes.at(name, db));
      const strong = nodes.at('n1', 3);
      const parts: Record<string, () => string> = {
        K: () => pick(KEYS),
        F: () => pick(['0', '1', 'f1']),
        N: () => String(randomBelow(random, 4)),
        T: () => String(4e12 + randomBelow(random, 3)),
      };
      for (let round = 0; round < ROUNDS; round++) {
        const command = (): string => pick(COMMANDS).replaceAll(/\b[KFNT]\b/g, part => parts[part]!());
        const lines = Array.from({ length: 1 + randomBelow(random, 6) }, command);
        // A collection that is loaded in part, and that the owner's cache has lost.
        const key = pick(KEYS);
        const large = [`DEL ${key}`, `HSET ${key} ${pairs(200)}`];
        const requests = pick([['MULTI', ...lines, 'EXEC'], [scriptOf(lines, KEYS.slice(randomBelow(random, 4)))]]);
        const client = pick(clients);
        for (const batch of round % 10 === 0 ? [large, requests] : [requests]) {
          expect(client.pipeline(batch), batch.join('; ')).toBe(strong.pipeline(batch));
          if (db === 2) expect(client.call('COTERIE SYNC')).toBe('+OK');
          nodes.advance(20);
        }
        expect(stateOf(pick(clients)), requests.join('; ')).toEqual(stateOf(strong));
      }
      expect(clients[0]!.call('COTERIE CONVERGED')).toBe(':0');
    },
  );
});
