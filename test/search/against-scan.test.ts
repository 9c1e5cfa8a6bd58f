// @module-tag heavy
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { LiveIndex } from '../../src/search/index/live-index.ts';
import { NumberIndex } from '../../src/search/index/number-index.ts';
import { SharedScan } from '../../src/search/index/shared-scan.ts';
import { END_OF_KEYS } from '../../src/storage/operations/key-page.ts';
import { Expiry } from '../../src/strong/shard/expiry.ts';
import type { Client } from '../node/linked-nodes.ts';
import type { Reply } from '../protocol/resp/reference-reply-decoder.ts';
import { seedRange } from '../sim/seed-range.ts';
import { ShardedNodes } from '../strong/shards/sharded-nodes.ts';
import { expectSomeSeed } from '../support/catching.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { type Condition, createCommand, Dice, type Doc, distanceOf, docOfHash, hashFieldsOf } from './model.ts';

const NODES = ['n1', 'n2', 'n3', 'n4'];
const TYPES = ['HASH', 'JSON'] as const;
const OPTIONS = 'PARAMS 2 v AA DIALECT 2';

type Docs = readonly (Doc & { readonly key: string })[];

function randomCommand(dice: Dice): string {
  const tag = dice.below(8);
  const [key, other] = [0, 1].map(() => `${dice.pick(['a', 'a', 'b', 'unindexed'])}:{${tag}}${dice.below(3)}`);
  const field = dice.pick(['title', 'tags', 'n', 'v']);
  if (dice.below(300) === 0)
    return dice.pick([
      'FLUSHDB',
      'SWAPDB 0 1',
      'FT.DROPINDEX HASH',
      'FT.DROPINDEX JSON DD',
      `FT.ALTER HASH SCHEMA ADD f${tag} TAG`,
    ]);
  if (dice.below(3) > 0)
    return dice.below(2)
      ? `HSET ${key} ${hashFieldsOf(dice.doc())}`
      : `JSON.SET ${key} $ '${JSON.stringify(dice.doc())}'`;
  return dice.pick([
    `DEL ${key}`,
    `SET ${key} text PX 300`,
    `RENAME ${key} ${other}`,
    `COPY ${key} ${other} REPLACE`,
    `MOVE ${key} 1`,
    `PEXPIRE ${key} ${1 + dice.below(200)}`,
    `PERSIST ${key}`,
    `HPEXPIRE ${key} ${1 + dice.below(200)} FIELDS 1 ${field}`,
    `HDEL ${key} ${field}`,
    `JSON.DEL ${key} $.${field}`,
    `JSON.NUMINCRBY ${key} $.n 1`,
    `EVAL "return redis.call('hincrbyfloat', KEYS[1], 'n', 0.5)" 1 ${key}`,
  ]);
}

function injectFault(nodes: ShardedNodes, dice: Dice): void {
  const fault = dice.below(12);
  if (fault < 2) return void nodes.client('n1', `COTERIE RESHARD 0 ${1 + dice.below(3)}`);
  if (fault > 4) return;
  const victim = nodes.keyspaceOf('n1').commands.reachableLeader ?? 'n1';
  nodes.disconnect(victim);
  if (fault > 2) nodes.kill(victim);
  const others = NODES.filter(name => name !== victim);
  nodes.client(others[0]!).pipeline(Array.from({ length: 10 }, () => randomCommand(dice)));
  // The victim then needs a snapshot.
  if (fault === 4)
    for (const name of others)
      for (const { group } of nodes.keyspaceOf(name).shards.all) group.trimLog(group.lastApplied);
  if (fault > 2) nodes.start(victim);
  nodes.advance(100);
  nodes.connect(victim);
  nodes.advanceUntil(() => NODES.every(name => typeof nodes.client(name).ask('DBSIZE') === 'number'));
}

function scan(client: Client, type: 'HASH' | 'JSON'): Docs {
  const docs = (client.ask('KEYS [ab]:*') as string[]).sort().flatMap(key => {
    const stored = client.ask(`${type === 'HASH' ? 'HGETALL' : 'JSON.GET'} ${key}`);
    if (Array.isArray(stored)) return { key, ...docOfHash(stored) };
    return String(stored).startsWith('{') ? { key, ...(JSON.parse(String(stored)) as Doc) } : [];
  });
  return docs.filter(({ n }) => typeof n !== 'string');
}

/** The matching keys, a page in the order of `n`, the least distances, and the count by an aggregation. */
function search(client: Client, index: string, { text }: Condition): unknown {
  const ask = (command: string, query: string, options: string): readonly Reply[] =>
    [client.ask(`FT.${command} ${index} '${query}' ${options} ${OPTIONS}`)].flat();
  const [total, ...keys] = ask('SEARCH', text, 'NOCONTENT LIMIT 0 100');
  const sortKeys = (reply: readonly Reply[]) => reply.filter((_, i) => i > 0 && i % 2 === 0);
  return {
    total,
    keys: keys.sort(),
    page: sortKeys(ask('SEARCH', text, 'NOCONTENT WITHSORTKEYS SORTBY n DESC LIMIT 2 3')),
    nearest: sortKeys(ask('SEARCH', `${text}=>[KNN 3 @v $v AS d]`, 'NOCONTENT WITHSORTKEYS SORTBY d DESC')),
    counted: ask('AGGREGATE', text, 'GROUPBY 0 REDUCE COUNT 0 AS count').slice(1),
  };
}

function expected(docs: Docs, { matches }: Condition): unknown {
  const found = docs.filter(matches);
  const sortKeys = (numbers: readonly number[]) => numbers.map(n => (Number.isFinite(n) ? `#${n}` : null));
  return {
    total: found.length,
    keys: found.map(({ key }) => key),
    page: sortKeys(
      found
        .map(({ n }) => Number([n ?? Number.NEGATIVE_INFINITY].flat()[0]))
        .sort((a, b) => b - a)
        .slice(2, 5),
    ),
    nearest: sortKeys(
      found
        .map(distanceOf)
        .filter(Number.isFinite)
        .sort((a, b) => a - b)
        .slice(0, 3)
        .reverse(),
    ),
    counted: found.length === 0 ? [] : [['count', String(found.length)]],
  };
}

/** One of the four nodes has no replica of each shard. */
function compareWithScans(seed: number, rounds: number): void {
  const dice = new Dice(seed);
  const nodes = new ShardedNodes({ durability: 'sync' }, NODES.length);
  const activeExpiry = vi.spyOn(Expiry.prototype, 'tick');
  onTestFinished(() => activeExpiry.mockRestore());
  let compared = 0;
  for (let round = 0; round < rounds; round++) {
    // Expired keys and fields then stay in the dataset.
    if (round % 4 === 0) activeExpiry.mockImplementation(() => {});
    else if (round % 4 === 3) activeExpiry.mockReset();
    injectFault(nodes, dice);
    nodes
      .client(dice.pick(NODES))
      .pipeline([...Array.from({ length: 30 }, () => randomCommand(dice)), ...TYPES.map(createCommand)]);
    nodes.advance(dice.below(100));
    for (const type of TYPES) {
      const client = nodes.client(dice.pick(NODES));
      const conditions = Array.from({ length: 5 }, () => dice.condition());
      const docs = scan(client, type);
      const results = conditions.map(condition => search(client, type, condition));
      // Time passes while a slot is frozen, so a key may have expired meanwhile.
      if (!isDeepStrictEqual(docs, scan(client, type))) continue;
      for (const [i, condition] of conditions.entries())
        expect(results[i], `${type} ${condition.text}`).toEqual(expected(docs, condition));
      compared++;
    }
    nodes.advance(20);
  }
  expect(compared).toBeGreaterThan(rounds);
  expect(nodes.logged.filter(line => /has failed|although both have run/.test(line))).toEqual([]);
}

const { advance } = SharedScan.prototype;

function skipFirstHalf(this: SharedScan<unknown>, visit: Parameters<typeof advance>[0]): readonly unknown[] {
  return advance.call(this, from => visit(Math.max(from, END_OF_KEYS / 2)));
}

describe('Every index equals a scan of the keys', () => {
  it('after random commands and faults', () => compareWithScans(1, 10));

  it.for(seedRange(60, 2))('with seed %i', SLOW, seed => compareWithScans(seed, 30));

  it.for([
    ['expired documents stay', LiveIndex.prototype, 'hasExpiredBy', { value: (): boolean => false }],
    ['old numbers stay', NumberIndex.prototype, 'remove', { value: () => {} }],
    ['existing keys are skipped', SharedScan.prototype, 'advance', { value: skipFirstHalf }],
  ] as const)('unless %s', SLOW, ([, prototype, name, bug]) => {
    plant(prototype, name, bug);
    expectSomeSeed(1, seed => {
      try {
        compareWithScans(seed, 15);
        return false;
      } catch {
        return true;
      }
    });
  });
});
