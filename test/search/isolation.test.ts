// @module-tag heavy
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { DocumentSnapshot } from '../../src/search/documents/document-snapshot.ts';
import { Headroom } from '../../src/search/index/headroom.ts';
import { LiveIndex } from '../../src/search/index/live-index.ts';
import { ShardMemory } from '../../src/strong/keyspace/shards/shard-memory.ts';
import { Batcher } from '../../src/strong/shard/requests/batcher.ts';
import { RemoteVoter } from '../../src/strong/shard/requests/remote-voter.ts';
import type { Client } from '../node/linked-nodes.ts';
import { ShardedNodes } from '../strong/shards/sharded-nodes.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { times } from './vector/model.ts';

const CREATE = 'FT.CREATE i PREFIX 1 d: SCHEMA t TEXT';
const COUNT = 'FT.SEARCH i * LIMIT 0 0';
const DOCUMENTS = 300;

/** A search for all documents that takes about this many time slices. */
const longSearch = (slices = 100, options = ''): string =>
  `FT.SEARCH i ${'*zz*|'.repeat(20 * slices)}red LIMIT 0 1000 ${options}`;

function start(
  nodeCount = 1,
  lines = [CREATE, ...times(DOCUMENTS, i => `HSET d:${i} t red,w${i}`)],
  policy: Partial<KeyspacePolicy> = {},
) {
  const nodes = new ShardedNodes(policy, nodeCount);
  const name = [...nodes.nodes.keys()].find(each => !nodes.keyspaceOf(each).group.isVoter) ?? 'n1';
  const [client, searcher] = [nodes.client(name), nodes.client(name)];
  client.pipeline(lines);
  const begin = (line: string): void => {
    nodes.areSlow = true;
    searcher.send(line);
    nodes.advance(100);
  };
  return { nodes, client, searcher, begin, memory: nodes.node(name).workingMemory };
}

function isWaiting({ session }: Client): boolean {
  session.resume();
  return session.isWaiting;
}

describe('Reads, writes and short searches pass a long search', () => {
  function doPass(nodeCount: number): boolean {
    const { client, searcher, begin } = start(nodeCount);
    begin(longSearch());
    expect(client.pipeline(['GET k', COUNT, 'SET k v', 'DEL d:1'])).toBe(`$-1 *1 :${DOCUMENTS} +OK :1`);
    const havePassed = isWaiting(searcher);
    expect(client.ask(COUNT)).toEqual([DOCUMENTS - 1]);
    expect(searcher.pipeline([])).toContain(` :${DOCUMENTS} `);
    return havePassed;
  }

  it('on a voter', () => expect(doPass(1)).toBe(true));

  it('on a node without one', SLOW, () => expect(doPass(4)).toBe(true));

  it('unless it runs in a log entry', SLOW, () => {
    const { add } = Batcher.prototype;
    vi.spyOn(Batcher.prototype, 'add').mockImplementation(function (this: Batcher, queued, channel) {
      Object.assign(queued.request, { search: undefined });
      add.call(this, queued, channel);
    });
    onTestFinished(() => void vi.restoreAllMocks());
    expect(doPass(1)).toBe(false);
  });
});

describe('A long search returns the documents as they were at its start', () => {
  const MANY_FIELDS = times(600, i => `f${i} ${'v'.repeat(i === 5 ? 20_000 : 20)}`).join(' ');
  const TYPES = {
    hashes: {
      create: CREATE,
      write: (i: number) => `HSET d:${i} t red,w${i} ${i % 2 === 0 && i < 10 ? MANY_FIELDS : 'f5 small'}`,
      change: (i: number) => `HSET d:${i} t blue f5 changed`,
    },
    JSON: {
      create: 'FT.CREATE i ON JSON PREFIX 1 d: SCHEMA $.t AS t TEXT',
      write: (i: number) =>
        `JSON.SET d:${i} $ '{"t":"red w${i}","x":"${'x'.repeat(i % 2 === 0 && i < 10 ? 99_000 : 1)}"}'`,
      change: (i: number) => `JSON.SET d:${i} $.t '"blue"'`,
    },
  };

  function isUnchanged(type: keyof typeof TYPES, options: string): boolean {
    const { create, write, change } = TYPES[type];
    const { nodes, client, searcher, begin, memory } = start(1, [
      create,
      ...times(DOCUMENTS, write),
      'HEXPIRE d:0 999 FIELDS 1 f5',
    ]);
    const before = client.call(longSearch(0, options));
    begin(longSearch(50, options));
    client.pipeline([...[0, 1, 1, 2].map(change), 'DEL d:3 d:4', 'RENAME d:6 d:5', 'SET d:8 x', write(4), write(999)]);
    expect(isWaiting(searcher)).toBe(true);
    const during = searcher.pipeline([]);
    nodes.advance(100);
    expect(memory.usedBytes).toBe(0);
    return during === before;
  }

  it.for([
    ['hashes', ''],
    ['hashes', 'RETURN 2 t f5'],
    ['JSON', ''],
  ] as const)('%s %s', SLOW, ([type, options]) => expect(isUnchanged(type, options)).toBe(true));

  it('unless they are not copied on write', SLOW, () => {
    plant(DocumentSnapshot.prototype, 'preserve', { value: () => {} });
    const { client, searcher, begin } = start();
    begin(longSearch(50));
    client.call('HSET d:1 t blue');
    expect(searcher.pipeline([])).toContain('blue');
  });

  it.for([
    ['', '-OOM'],
    ['NOCONTENT', `*${DOCUMENTS + 1} `],
  ])('or fails if it needs them and they exceed the working memory: %s', SLOW, ([options, reply]) => {
    const { client, searcher, begin, memory } = start();
    const overwrite = (fill: string): string =>
      client.pipeline(times(200, i => `HSET d:${i} x ${fill.repeat(40_000)}`));
    overwrite('a');
    memory.limits = { totalBytes: 10 << 20, heapBytes: 10 << 20 };
    begin(longSearch(100, options));
    expect(overwrite('b')).not.toContain('OOM');
    expect(searcher.pipeline([]).slice(0, reply!.length)).toBe(reply);
  });
});

describe('During a long search', SLOW, () => {
  it('a transaction finds its own write, and the search does not', () => {
    const { client, searcher, begin } = start();
    begin(longSearch(50));
    expect(client.pipeline(['MULTI', 'HSET d:new t red', COUNT, 'EXEC'])).toContain(`:${DOCUMENTS + 1}`);
    expect(searcher.pipeline([])).toContain(` :${DOCUMENTS} `);
  });

  it.for([
    ['FT.DROPINDEX i DD', '-No such index'],
    ['FLUSHALL', '-No such index'],
    ['SWAPDB 0 1', '*1 :0'],
    ['FT.ALTER i SCHEMA ADD n NUMERIC', ` :${DOCUMENTS} `],
  ])('%s makes it start again', ([line, reply]) => {
    const { nodes, client, searcher, begin, memory } = start();
    begin(longSearch(50));
    expect(client.call(line!)).toBe('+OK');
    expect(searcher.pipeline([])).toContain(reply);
    nodes.advance(100);
    expect(memory.usedBytes).toBe(0);
  });

  it.for(['FT.DROPINDEX i', 'FT.ALTER i SCHEMA ADD n NUMERIC'])('a write can follow %s before its next turn', line => {
    const { client, begin } = start();
    begin(longSearch(50));
    expect(client.pipeline(['MULTI', line, 'FT.INFO i', 'HSET d:1 u v', 'EXEC', 'HGET d:1 u'])).toMatch(/:1 \$1 v$/);
  });

  it('small changes of a large document pass, also under maxmemory', () => {
    const { client, searcher, begin } = start(1, undefined, { maxMemoryBytes: 16 << 20 });
    client.call(`HSET d:1 body ${'x'.repeat(500_000)}`);
    begin(longSearch());
    client.pipeline(times(50, () => 'HINCRBY d:1 views 1'));
    expect(isWaiting(searcher)).toBe(true);
  });

  it('a write that has to wait for it goes on when its client leaves', () => {
    const { nodes, client, searcher, begin } = start(1, undefined, { maxMemoryBytes: 4 << 20 });
    begin(longSearch(400));
    client.send(`HSET d:1 body ${'x'.repeat(500_000)}`);
    nodes.advance(300);
    expect(isWaiting(client)).toBe(true);
    searcher.session.close();
    nodes.advance(300);
    expect(isWaiting(client)).toBe(false);
  });

  it('another that could never fit fails at once', () => {
    const { client, searcher, begin, memory } = start();
    client.call(`HSET d:huge t huge body ${'x'.repeat(7 << 20)}`);
    memory.limits = { totalBytes: 16 << 20, heapBytes: 8 << 20 };
    begin(longSearch(30));
    expect([client.call('FT.SEARCH i huge').slice(0, 4), isWaiting(searcher)]).toEqual(['-OOM', true]);
  });

  it('another waits if both do not fit into the working memory', () => {
    const { client, searcher, begin, memory } = start();
    memory.limits = { totalBytes: 8 << 20, heapBytes: 2.75 * 2 ** 20 };
    begin(longSearch(50));
    expect([client.call(longSearch(50)), searcher.pipeline([])].join()).not.toContain('OOM');
  });

  it('keys outside the index are not copied', () => {
    const { nodes, client, searcher, begin, memory } = start();
    const overwrite = (fill: string): string =>
      client.pipeline(times(100, i => `HSET other f${i} ${fill.repeat(40_000)}`));
    overwrite('a');
    begin(longSearch(50));
    overwrite('b');
    nodes.advance(100);
    expect([isWaiting(searcher), memory.usedBytes < 3 << 20]).toEqual([true, true]);
  });

  it('a client that leaves ends it', () => {
    const { nodes, searcher, begin, memory } = start();
    begin(longSearch(400));
    searcher.session.close();
    nodes.advance(300);
    expect(memory.usedBytes).toBe(0);
  });
});

describe('Writes during a long search leave the memory about full', SLOW, () => {
  const LIMIT = 1 << 20;
  const write = (i: number): string => `HSET d:${i} t red,w${i},${times(60, String)}`;

  function filledShare(evictionPolicy: 'noeviction' | 'allkeys-lru'): number {
    const policy = { maxMemoryBytes: LIMIT, evictionPolicy };
    const { nodes, client, begin } = start(1, [CREATE, ...times(DOCUMENTS, write)], policy);
    begin(longSearch());
    for (let round = 0; round < 20; round++)
      client.pipeline([...times(100, i => write(1_000 + 100 * round + i)), 'HINCRBY d:stats n 1']);
    client.call(COUNT);
    nodes.advance(500);
    return nodes.keyspaceOf('n1').group.machine.databases.usedBytes / LIMIT;
  }

  it.for(['noeviction', 'allkeys-lru'] as const)('with %s', policy =>
    expect(Math.abs(filledShare(policy) - 1)).toBeLessThan(0.25),
  );

  it('unless the index may lag without a limit', () => {
    plant(ShardMemory.prototype, 'headroom', { get: () => Headroom.UNLIMITED });
    expect(filledShare('noeviction')).toBeGreaterThan(1.5);
  });
});

it.for([true, false])('A forwarded search outlasts the request timeout if its voter is heard: %s', SLOW, isHeard => {
  if (!isHeard) plant(RemoteVoter.prototype, 'running', { value: () => {} });
  const { nodes, client, searcher, begin } = start(4);
  client.call(`HSET d:more t ${times(DOCUMENTS, i => `more${i}`)}`);
  begin(longSearch(350));
  nodes.advance(12_000);
  expect(searcher.pipeline([])).toContain(isHeard ? ` :${DOCUMENTS} ` : '-UNAVAILABLE');
});

describe('A transaction that searches during a build', () => {
  function startTransaction(lines = ['MULTI', COUNT, 'SET k first', 'EXEC']) {
    const started = start(
      1,
      times(2_000, i => `HSET d:${i} t ${'w,'.repeat(400)}`),
    );
    started.nodes.areSlow = true;
    started.client.call(CREATE);
    expect(started.searcher.sendTogether(lines)).toBe(lines.length - 1);
    started.nodes.advance(100);
    return started;
  }

  it('waits outside the log', SLOW, () => {
    const { client, searcher } = startTransaction();
    expect(client.pipeline(['GET k', 'DEL d:1'])).toBe('$-1 :1');
    expect(searcher.pipeline(['EXEC', 'GET k'])).toMatch(/\*2 \*1 :1999 \+OK \$5 first$/);
  });

  it.for([
    ['READONLY', 'MULTI'],
    ['SELECT 1', 'MULTI', 'SELECT 0'],
  ])('also after %s', SLOW, lines => {
    const { searcher } = startTransaction([...lines, COUNT, 'EXEC']);
    expect(searcher.session.isAwaitingIndexes).toBe(true);
    expect(searcher.pipeline(['EXEC'])).toMatch(/:2000$/);
  });

  it.for(['READWRITE', 'READONLY'])('is discarded after its TIMEOUT, with %s', mode => {
    const last = mode === 'READONLY' ? 'GET k' : 'SET k first';
    const { client, searcher } = startTransaction([mode, 'MULTI', `${COUNT} TIMEOUT 10`, last, 'EXEC']);
    expect(searcher.pipeline(['EXEC'])).toMatch(/-EXECABORT .*Timeout limit was reached: the index is \d+% built$/);
    expect(client.call('GET k')).toBe('$-1');
  });

  it('waits if one of its queries would', () => {
    const { searcher } = startTransaction(['MULTI', 'FT.SEARCH i timeout', `${COUNT} TIMEOUT 10`, 'EXEC']);
    expect(searcher.pipeline(['EXEC'])).toContain('*2 *1 :0');
  });

  it('is discarded if its client leaves', SLOW, () => {
    const { client, searcher } = startTransaction();
    searcher.session.connection.hasEndedInput = true;
    expect(searcher.pipeline(['EXEC'])).toContain('-UNAVAILABLE');
    expect(searcher.isConnected).toBe(false);
    expect(client.pipeline([COUNT, 'GET k'])).toBe('*1 :2000 $-1');
  });
});

it('A small write does not wait for the large documents of a build', () => {
  const { nodes, client } = start(1, [`HSET d:large t ${'w,'.repeat(300_000)}`]);
  nodes.areSlow = true;
  client.call(CREATE);
  nodes.advance(100);
  client.call('HSET d:small t w');
  expect(nodes.keyspaceOf('n1').group.machine.indexes.find(0, 'i')!.index.isStale).toBe(true);
  expect(client.ask(COUNT)).toEqual([2]);
});

it.for([true, false])('Overlapping searches let a graph grow if they are charged: %s', SLOW, areCharged => {
  if (!areCharged) plant(LiveIndex.prototype, 'chargeQuery', { value: () => {} });
  const create = `${CREATE} v VECTOR HNSW 6 TYPE UINT8 DIM 4 DISTANCE_METRIC L2`;
  const { nodes, client } = start(
    1,
    times(1_500, i => `HSET d:${i} t w${i % DOCUMENTS} v ${1_000 + i}`),
  );
  const searchers = times(8, () => nodes.client('n1'));
  nodes.areSlow = true;
  client.pipeline([create, COUNT]);
  const { content } = nodes.keyspaceOf('n1').group.machine.indexes.find(0, 'i')!.index;
  const backlogs = times(60, () => {
    for (const [i, each] of searchers.entries()) if (!isWaiting(each)) each.send(longSearch(2 + i));
    nodes.advance(20);
    return content.sumOfVectors('backlog');
  });
  expect(backlogs.at(-1)! < backlogs[3]!).toBe(areCharged);
});
