import { describe, expect, it, vi } from 'vitest';
import type { Steps } from '../../src/lib/steps.ts';
import { Slice } from '../../src/lib/time-slices.ts';
import { IndexSet } from '../../src/search/index/index-set.ts';
import { NumberIndex } from '../../src/search/index/number-index.ts';
import { type QueuedSearch, SearchQueue } from '../../src/strong/machine/search/search-queue.ts';
import type { Client } from '../node/linked-nodes.ts';
import type { Reply } from '../protocol/resp/reference-reply-decoder.ts';
import { ShardedNodes } from '../strong/shards/sharded-nodes.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';

const CREATE = 'FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC t TEXT';
const COUNT = 'FT.SEARCH i * LIMIT 0 0';

function fill(client: Client, count: number): string {
  let replies = '';
  for (let from = 0; from < count; from += 100)
    replies += client.pipeline(
      Array.from({ length: Math.min(100, count - from) }, (_, i) => `HSET d:${from + i} n ${from + i} t w${from + i}`),
    );
  return replies;
}

function infoOf(client: Client, name: string): number {
  const info = client.ask('FT.INFO i') as Reply[];
  return Number(info[info.indexOf(name) + 1]);
}

describe('While slots move', SLOW, () => {
  function countsDuringResharding(): ReadonlySet<string> {
    const nodes = new ShardedNodes();
    const client = nodes.client('n2', CREATE, 'FT.ALIASADD alias i');
    const counts = new Set<string>();
    fill(client, 500);
    nodes.areSlow = true;
    for (const shards of [3, 1])
      nodes.reshard(shards, () => counts.add(String(client.ask('FT.SEARCH alias * LIMIT 0 0'))));
    return counts;
  }

  it('a search counts each key once', () => expect(countsDuringResharding()).toEqual(new Set(['500'])));

  it('unless shards answer for all keys that they have', () => {
    const { add } = SearchQueue.prototype;
    plant(SearchQueue.prototype, 'add', {
      value(search: QueuedSearch) {
        add.call(this, { ...search, slots: undefined });
      },
    });
    expect(countsDuringResharding().size).toBeGreaterThan(1);
  });
});

describe.for([1, 3])('With %i shards', shards => {
  it('definitions change everywhere, survive a restart, and end with a flush of their database', () => {
    const nodes = new ShardedNodes({ shards, durability: 'sync' });
    fill(nodes.client('n1', CREATE, 'FT.CREATE j PREFIX 1 d:1 SCHEMA t TAG', 'FT.ALIASADD a i'), 30);
    nodes.client('n2', 'FT.ALIASUPDATE a j', 'FT.ALTER a SCHEMA ADD n NUMERIC', 'SELECT 1', CREATE);
    nodes.restartAll();
    const client = nodes.client('n3');
    expect(client.ask('FT.SEARCH a "@n:[0 11]" NOCONTENT SORTBY n')).toEqual([3, 'd:1', 'd:10', 'd:11']);
    expect(client.ask('FT.TAGVALS a t')).toHaveLength(11);
    expect(client.pipeline(['SET d:1x string', 'FT.DROPINDEX a DD', 'DBSIZE', COUNT])).toBe('+OK +OK :20 *1 :19');
    expect(client.pipeline(['FLUSHDB', COUNT, 'SELECT 1', COUNT])).toBe('+OK -No such index i +OK *1 :0');
    expect(client.pipeline(['SELECT 0', 'FLUSHALL', 'SELECT 1', 'FT._LIST'])).toBe('+OK +OK +OK *0');
  });

  it('pages from different nodes have each document once', SLOW, () => {
    const nodes = new ShardedNodes({ shards, durability: 'sync' });
    fill(nodes.client('n1', CREATE), 90);
    nodes.kill('n2');
    nodes.bringBack('n2');
    nodes.advance(3_000);
    const pages = [0, 1, 2].map(i => nodes.client(`n${i + 1}`).ask(`FT.SEARCH i * NOCONTENT LIMIT ${30 * i} 30`));
    expect(new Set(pages.flatMap(page => (page as Reply[]).slice(1))).size).toBe(90);
  });
});

it('a search waits for the build, while writes and FT.INFO do not', SLOW, () => {
  const nodes = new ShardedNodes({}, 1);
  const [client, searcher] = [nodes.client('n1'), nodes.client('n1')];
  fill(client, 12_000);
  nodes.areSlow = true;
  client.call(CREATE);
  searcher.send(COUNT);
  expect(client.call('DEL d:1 d:2')).toBe(':2');
  expect(client.call(`${COUNT} TIMEOUT 1`)).toMatch(/^-Timeout limit was reached/);
  expect(infoOf(client, 'percent_indexed')).toBeLessThan(1);
  expect(searcher.pipeline([])).toBe('*1 :11998');
});

it('a long query yields, times out, and deposes no leader', SLOW, () => {
  const nodes = new ShardedNodes();
  const terms = () => ['n1', 'n2', 'n3'].map(name => nodes.keyspaceOf(name).group.raft!.term);
  const client = nodes.client(nodes.keyspaceOf('n1').commands.reachableLeader!, CREATE);
  const before = terms();
  fill(client, 2_000);
  nodes.areSlow = true;
  // The timeout counts only the query's own time slices, which take no time here otherwise.
  const { run } = Slice.prototype;
  plant(Slice.prototype, 'run', {
    value(steps: Steps<unknown>) {
      nodes.nowMs += 20;
      return run.call(this, steps);
    },
  });
  expect(client.call(`FT.SEARCH i ${'*x*|'.repeat(5_000)}x`)).toBe('-Timeout limit was reached');
  expect(client.ask(COUNT)).toEqual([2_000]);
  expect(terms()).toEqual(before);
});

it('search-timeout limits a query without TIMEOUT', SLOW, () => {
  const query = `FT.SEARCH i ${'*w*|'.repeat(200)}w LIMIT 0 0`;
  const settings = new Map<string, string>();
  const nodes = new ShardedNodes({}, 1, { settings });
  const client = nodes.client('n1', CREATE);
  fill(client, 200);
  const { run } = Slice.prototype;
  plant(Slice.prototype, 'run', {
    value(steps: Steps<unknown>) {
      nodes.nowMs += 5;
      return run.call(this, steps);
    },
  });
  expect(client.ask(query)).toEqual([200]);
  settings.set('search-timeout', '1');
  expect(client.ask(query)).toContain('Timeout limit was reached');
  expect(client.ask(`${query} TIMEOUT 0`)).toEqual([200]);
});

it('search-cursor-max-idle ends a cursor, also one with a longer MAXIDLE', () => {
  const settings = new Map<string, string>();
  const nodes = new ShardedNodes({}, 1, { settings });
  const client = nodes.client('n1', CREATE);
  fill(client, 3);
  const open = (options: string) => (client.ask(`FT.AGGREGATE i * WITHCURSOR ${options}`) as Reply[])[1];
  const earlier = open('COUNT 1');
  settings.set('search-cursor-max-idle', '500');
  const ids = [earlier, open('COUNT 1'), open('COUNT 1 MAXIDLE 9000')];
  nodes.advance(600);
  expect(ids.map(id => client.ask(`FT.CURSOR DEL i ${id}`) === 'OK')).toEqual([true, false, false]);
});

it('FT.INFO counts a use once, and the invalid values of each field in all shards', () => {
  const client = new ShardedNodes({ shards: 3 }, 1).client('n1', CREATE, `${COUNT} DIALECT 3`);
  client.pipeline(Array.from({ length: 9 }, (_, i) => `HSET d:${i} n none`));
  const info = String(client.ask('FT.INFO i'));
  expect(info).toContain('number_of_uses,2,dialect_stats,dialect_1,0,dialect_2,0,dialect_3,1');
  expect(info).toContain('attribute,n,Index Errors,indexing failures,9');
  expect(info).toContain('attribute,t,Index Errors,indexing failures,0');
});

it('a search sees the earlier commands of its transaction, and replicas stay equal', () => {
  const nodes = new ShardedNodes();
  const client = nodes.client('n2', 'HSET d:0 n 0', 'MULTI', CREATE, 'HSET d:1 n 1', COUNT, 'FT.DROPINDEX i DD');
  expect(client.ask('EXEC')).toEqual(['OK', 1, [2], 'OK']);
  nodes.advance(1_000);
  expect(new Set(['n1', 'n2', 'n3'].map(name => nodes.keyspaceOf(name).group.machine.replica.header.digest)).size).toBe(
    1,
  );
});

it('a cursor returns the rows of its start, only to its user, until it is idle', () => {
  const nodes = new ShardedNodes({}, 1);
  const client = nodes.client('n1', CREATE, 'ACL SETUSER other on nopass ~* +@all');
  fill(client, 3);
  const open = () => (client.ask('FT.AGGREGATE i * LOAD 1 n WITHCURSOR COUNT 2 MAXIDLE 500') as Reply[])[1];
  const [read, idle] = [open(), open()].map(id => `FT.CURSOR READ i ${id}`) as [string, string];
  client.call('DEL d:2');
  expect(nodes.client('n1', 'AUTH other x').call(read)).toContain('Cursor not found');
  expect(client.ask(read)).toEqual([[expect.any(Number), ['n', '2']], 0]);
  nodes.advance(600);
  expect(client.call(idle)).toContain('Cursor not found');
});

it.for([
  ['~d:*', COUNT, true],
  ['%R~[a-e]*', COUNT, true],
  ['~d:', COUNT, false],
  ['~d?', COUNT, false],
  ['~d:1*', COUNT, false],
  ['%W~d:*', COUNT, false],
  ['~e:*', 'FT.INFO i', false],
  ['~e:*', 'FT.CREATE all SCHEMA n TAG', false],
  ['%R~d:*', 'FT.DROPINDEX i DD', false],
] as const)('a user with %s may run %s: %s', ([keys, line, isAllowed]) => {
  const client = new ShardedNodes({}, 1).client(
    'n1',
    CREATE,
    `ACL SETUSER u on nopass ${keys} +@search +@transaction`,
    'AUTH u x',
  );
  for (const lines of [[line], ['MULTI', line, 'EXEC']])
    expect(client.pipeline(lines).includes('NOPERM')).toBe(!isAllowed);
});

describe('Indexes count towards maxmemory', () => {
  const maxMemoryBytes = 300_000;

  it.for(['noeviction', 'allkeys-lru'] as const)('with %s', SLOW, evictionPolicy => {
    const [plain, indexed] = ['PING', CREATE].map(line => {
      const nodes = new ShardedNodes({ maxMemoryBytes, evictionPolicy });
      const client = nodes.client('n1', line);
      expect(fill(client, 4_000).includes('OOM')).toBe(evictionPolicy === 'noeviction');
      nodes.advance(2_000);
      const keys = client.ask('DBSIZE') as number;
      if (line === CREATE) expect(nodes.replies(0, COUNT)).toEqual([`:${keys}`]);
      return keys;
    });
    expect(indexed).toBeLessThan(plain! / 2);
    expect(indexed).toBeGreaterThan(plain! / 6);
  });

  it.for([1, 2])('and keep their share during a rebuild, with %i shards', SLOW, shards => {
    const nodes = new ShardedNodes({ maxMemoryBytes, shards, durability: 'sync' }, 1);
    expect(fill(nodes.client('n1', CREATE), 2_000)).toContain('OOM');
    const slowBuild = vi.spyOn(IndexSet.prototype, 'work').mockReturnValue(false);
    nodes.restartAll();
    const client = nodes.client('n1');
    for (let i = 0; i < 100; i++) client.call(`SET s:${i} ${'x'.repeat(3_000)}`);
    slowBuild.mockRestore();
    nodes.advance(1_000);
    expect(client.ask(COUNT)).toEqual([client.ask('DBSIZE')]);
    client.call('FT.DROPINDEX i');
    expect(fill(client, 2_000)).not.toContain('OOM');
  });

  it('and a search waits for a build that has outrun eviction', SLOW, () => {
    const nodes = new ShardedNodes({ maxMemoryBytes: 4_000_000, evictionPolicy: 'allkeys-lru' });
    const client = nodes.client('n1');
    client.pipeline(Array.from({ length: 900 }, (_, i) => `HSET d:${i} v ${'x'.repeat(4_000)}`));
    nodes.areSlow = true;
    client.call('FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE UINT8 DIM 4000 DISTANCE_METRIC L2');
    expect(client.call(COUNT)).toMatch(/^\*1 :\d{3}$/);
  });

  it('and keep it on a node that has more shards than their leaders', SLOW, () => {
    const nodes = new ShardedNodes({ maxMemoryBytes, shards: 2, replicas: 3, durability: 'sync' }, 5);
    nodes.advance(20_000);
    const [first, second] = nodes.keyspaceOf('n1').commands.describeShards().shards;
    const fullest = first!.voters.find(name => second!.voters.includes(name))!;
    expect(fill(nodes.client(fullest, CREATE), 2_000)).toContain('OOM');
    nodes.advance(100);
    nodes.kill(fullest);
    nodes.advance(2_000);
    const slowBuild = vi.spyOn(IndexSet.prototype, 'work').mockReturnValue(false);
    nodes.bringBack(fullest);
    nodes.advance(1_000);
    const client = nodes.client(first!.voters.find(name => name !== fullest)!);
    const documents = client.ask('DBSIZE');
    for (let i = 0; i < 100; i++) client.call(`SET s:${i} ${'x'.repeat(3_000)}`);
    slowBuild.mockRestore();
    nodes.advance(1_000);
    expect(nodes.client(fullest).ask(COUNT)).toEqual([documents]);
  });

  /** A transaction whose postings take several times as much as its keys. */
  function wordyWrites(first: number, count: number): readonly string[] {
    const text = Array.from({ length: 200 }, (_, i) => i).join();
    return ['MULTI', ...Array.from({ length: count }, (_, i) => `HSET d:${first + i} t ${text}`), 'EXEC'];
  }

  it('before their writes are accepted', () => {
    const client = new ShardedNodes({ maxMemoryBytes }, 1).client('n1', CREATE);
    expect(client.pipeline(wordyWrites(0, 35))).not.toContain('OOM');
    expect(client.pipeline(wordyWrites(100, 35))).toContain('OOM');
    expect(client.pipeline(wordyWrites(100, 3))).not.toContain('OOM');
  });

  it('and are rebuilt even if they have exceeded it', () => {
    const nodes = new ShardedNodes({ maxMemoryBytes, durability: 'sync' }, 1);
    nodes.client('n1', CREATE).pipeline(wordyWrites(0, 90));
    expect(infoOf(nodes.client('n1'), 'total_index_memory_sz_mb') * 2 ** 20).toBeGreaterThan(1.25 * maxMemoryBytes);
    nodes.advance(100);
    nodes.restartAll();
    expect(nodes.client('n1').ask(COUNT)).toEqual([90]);
  });

  it('and a build pauses until there is room', () => {
    const client = new ShardedNodes({ maxMemoryBytes }, 1).client('n1');
    fill(client, 3_000);
    expect(client.pipeline([CREATE, COUNT])).toMatch(/^\+OK -OOM the index cannot be completed/);
    expect(client.pipeline(['FT._REPLAY FT.ALIASADD a i', 'FT._REPLAY FT.DROPINDEX j'])).toBe('+OK +OK');
    client.call(`DEL ${Array.from({ length: 2_500 }, (_, i) => `d:${i}`).join(' ')}`);
    expect(client.ask(COUNT)).toEqual([500]);
  });
});

it('an index that throws fails its searches, and no write or other index', SLOW, () => {
  const nodes = new ShardedNodes({}, 1);
  const client = nodes.client('n1', CREATE, 'FT.CREATE j SCHEMA n TAG');
  plant(NumberIndex.prototype, 'add', { value: () => new ArrayBuffer(2 ** 52) });
  expect(client.pipeline(['HSET d:1 n 1', 'HSET d:2 n 1', COUNT])).toMatch(
    /^:1 :1 -ERR the index has failed.*RangeError/,
  );
  expect(client.ask('FT.SEARCH j @n:{1} LIMIT 0 0')).toEqual([2]);
});
