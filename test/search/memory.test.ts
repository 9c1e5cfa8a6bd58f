// @module-tag heavy
import { beforeAll, describe, expect, it } from 'vitest';
import { NO_WORKING_LIMITS, WorkingMemory } from '../../src/lib/working-memory.ts';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { TermIndex } from '../../src/search/index/term-index.ts';
import { MemoryAccount } from '../../src/search/memory-account.ts';
import { READ_INDEX } from '../../src/search/shard-operations.ts';
import type { Reply } from '../protocol/resp/reference-reply-decoder.ts';
import { ShardedNodes } from '../strong/shards/sharded-nodes.ts';
import { applyOn, requestOf, transactionOf } from '../strong/test-machine.ts';
import { liveMemory } from '../support/live-memory.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { SearchReplica } from './replica.ts';
import { Searcher } from './searcher.ts';
import { times } from './vector/model.ts';

const MIB = 2 ** 20;
const SCHEMA =
  'SCHEMA n NUMERIC g TAG t TEXT NOSTEM v VECTOR HNSW 8 TYPE UINT8 DIM 8 DISTANCE_METRIC L2 EF_CONSTRUCTION 4';
const OOM = 'OOM not enough working memory';

const write = (i: number): string =>
  `HSET d:${i} n ${i}.5 g customer-number-${i} t red,word${i} v ${String(i).padStart(8, '0')} pad ${i}${'x'.repeat(300)}`;

/** Runs commands in transactions of 1,000, and then the background work. */
function load({ machine }: SearchReplica, count: number, lineOf: (i: number) => string): void {
  for (let from = 0; from < count; from += 1_000)
    applyOn(machine, [transactionOf(...times(Math.min(1_000, count - from), i => lineOf(from + i)))]);
  while (machine.indexes.work(true)) machine.indexes.compact();
  for (const dataset of machine.databases.all) dataset.compact();
}

function indexBytesOf({ machine }: SearchReplica): number {
  return machine.databases.sum(({ indexBytes }) => indexBytes);
}

describe('A query holds at least the heap that it uses, or fails:', SLOW, () => {
  const workingMemory = new WorkingMemory();
  const replica = new SearchReplica([`FT.CREATE i PREFIX 1 d ${SCHEMA}`, 'FT.CREATE j PREFIX 1 j SCHEMA u TEXT'], {
    workingMemory,
  });
  beforeAll(() => {
    load(replica, 20_000, write);
    replica.ask(['HSET', 'j', 'u', 'x '.repeat(100_000), ...times(60_000, String)]);
  }, 60_000);

  function ask(line: string): Reply {
    const searcher = new Searcher(replica, { monotonicMs: () => 0 }, workingMemory);
    searcher.start(line);
    searcher.finish();
    return searcher.replies[0]!;
  }

  const grouped = (...reducers: string[]): string =>
    `FT.AGGREGATE i * GROUPBY 1 @g ${reducers.map(each => `REDUCE ${each}`).join(' ')}`;
  const vector = 'PARAMS 2 v 00000000 DIALECT 2';

  it.for([
    ['sums', grouped('COUNT 0', 'SUM 1 n', 'AVG 1 n', 'MAX 1 n', 'STDDEV 1 n')],
    ['many lists', grouped('TOLIST 1 t', 'COUNT_DISTINCT 1 n')],
    ['samples', grouped('QUANTILE 2 n 0.5', 'RANDOM_SAMPLE 2 t 3', 'FIRST_VALUE 3 t BY n')],
    ['one list', 'FT.AGGREGATE i * GROUPBY 0 REDUCE TOLIST 1 g REDUCE COUNT_DISTINCT 1 t'],
    ['substrings', 'FT.AGGREGATE i * LOAD 1 pad APPLY substr(@pad,0,20) AS s GROUPBY 2 @s @n'],
    ['sorted rows', 'FT.AGGREGATE i * LOAD * SORTBY 2 @n @g MAX 1000000 APPLY upper(@pad) AS u'],
    ['expressions', `FT.AGGREGATE j * ${`APPLY ${'1+'.repeat(30_000)}1 AS x `.repeat(4)}`],
    ['a large page', 'FT.SEARCH i red SORTBY g LIMIT 0 1000000'],
    ['a wide result', 'FT.SEARCH j *'],
    ['neighbors', `FT.SEARCH i "*=>[KNN 20000 @v $v]" SORTBY n LIMIT 0 20000 ${vector}`],
    ['a vector range', `FT.SEARCH i "@v:[VECTOR_RANGE 1e9 $v]" ${vector}`],
    ['patterns', `FT.SEARCH i ${'wo*|*or*|'.repeat(3)}%%%word123%%% LIMIT 0 0`],
    ['clauses', `FT.SEARCH i ${times(5_000, i => `word${i}`).join('|')}`],
    ['a hybrid query', 'FT.HYBRID i SEARCH red VSIM @v $v COMBINE RRF 2 WINDOW 20000 LOAD * PARAMS 2 v 00000000'],
    ['highlights', 'FT.SEARCH j x RETURN 1 u HIGHLIGHT TAGS <strong> </strong>'],
    ['a phrase', 'FT.SEARCH j "x x x x x x" INORDER NOCONTENT'],
  ] as const)('%s', ([, line]) => {
    workingMemory.limits = { totalBytes: 64 * MIB, heapBytes: MIB };
    expect(String(ask(line))).toContain(OOM);
    expect(workingMemory.usedBytes).toBe(0);

    const limit = 2 ** 30;
    workingMemory.limits = { totalBytes: 2 * limit, heapBytes: limit };
    const { hold } = MemoryAccount.prototype;
    const before = liveMemory().heapBytes;
    let [calls, sampledBytes, uncountedBytes] = [0, MIB, 0];
    plant(MemoryAccount.prototype, 'hold', {
      value(this: MemoryAccount, ...args: Parameters<typeof hold>) {
        hold.apply(this, args);
        const heldBytes = limit - workingMemory.freeBytesOf('heap');
        if (++calls % 150_000 !== 0 && heldBytes < 2 * sampledBytes) return;
        sampledBytes = Math.max(sampledBytes, heldBytes);
        uncountedBytes = Math.max(uncountedBytes, liveMemory().heapBytes - before - heldBytes);
      },
    });
    expect(Array.isArray(ask(line))).toBe(true);
    expect(uncountedBytes).toBeLessThan(MIB);
    expect(workingMemory.usedBytes).toBe(0);
  });

  it('a read that is given up for the log', () => {
    workingMemory.limits = NO_WORKING_LIMITS;
    const request = { ...requestOf(`${READ_INDEX} FT.SEARCH i * LIMIT 0 20000`), isRead: true };
    expect(replica.machine.read([request], { nowMs: 0, expiresKeys: false }, NEWEST_VERSION)).toBeUndefined();
    expect(workingMemory.usedBytes).toBe(0);
  });
});

describe('The working memory of a node', () => {
  const ALL = 'FT.AGGREGATE i * LOAD * SORTBY 1 @n MAX 1000';

  function start(shards: number) {
    const nodes = new ShardedNodes({ shards });
    const leader = nodes.keyspaceOf('n1').commands.reachableLeader!;
    const name = leader === 'n1' ? 'n2' : 'n1';
    const client = nodes.client(name, 'FT.CREATE i SCHEMA n NUMERIC');
    client.pipeline(times(300, write));
    return { nodes, leader, name, client, memory: nodes.node(name).workingMemory };
  }

  it('is at most half filled by idle cursors, also when it shrinks', SLOW, () => {
    const { nodes, client, memory } = start(2);
    memory.limits = { totalBytes: 8 * MIB, heapBytes: 8 * MIB };
    const replies = times(10, () => client.ask(`${ALL} WITHCURSOR COUNT 1`));
    const reads = replies.filter(Array.isArray).map(([, id]) => `FT.CURSOR READ i ${id}`);
    expect(String(replies.at(-1))).toContain(OOM);
    expect(memory.usedBytes).toBeLessThan(4 * MIB);
    expect(client.ask(ALL)).toHaveLength(301);
    memory.limits = { totalBytes: 1.5 * MIB, heapBytes: 1.5 * MIB };
    nodes.advance(200);
    expect(client.call(reads[0]!)).toContain('Cursor not found');
    expect(client.call(`${reads.at(-1)} COUNT 1000`)).toMatch(/ :0$/);
    expect(memory.usedBytes).toBe(0);
  });

  it('does not decide what a transaction writes', () => {
    const { nodes, leader, client, memory } = start(1);
    memory.limits = { totalBytes: 8 * MIB, heapBytes: 0 };
    expect(client.pipeline(['MULTI', ALL, 'FT.DROPINDEX i DD', 'SET k v', 'EXEC'])).toMatch(
      /-PARTIAL .*: OOM .* \+OK \+OK$/,
    );
    expect([client.ask('DBSIZE'), nodes.client(leader).ask('DBSIZE'), memory.usedBytes]).toEqual([1, 1, 0]);
  });

  it.for([1, 3])('is released when the leader dies and clients leave, with %i shards', SLOW, shards => {
    const { nodes, leader, name, client, memory } = start(shards);
    const leaving = nodes.client(name);
    const id = leaving.ask('CLIENT ID');
    nodes.kill(leader);
    for (const each of [client, leaving]) each.sendTogether([ALL, 'SET k v', ALL, `${ALL} TIMEOUT 1`]);
    expect(memory.usedBytes).toBeGreaterThan(0);
    expect(nodes.client(name).ask(`CLIENT KILL ID ${id}`)).toBe(1);
    nodes.advance(20_000);
    expect(memory.usedBytes).toBe(0);
  });
});

describe('An index', () => {
  it('takes no heap for its documents, counts its memory, and frees it', SLOW, () => {
    const replica = new SearchReplica();
    const create = (name: string): void => load(replica, 1, () => `FT.CREATE ${name} PREFIX 1 d:${name} ${SCHEMA}`);
    load(replica, 4_000, i => write(200_000 + i));
    load(replica, 40_000, i => write(100_000 + i));
    create('2');
    const [before, smallBytes] = [liveMemory(), indexBytesOf(replica)];
    create('1');
    const [after, largeBytes] = [liveMemory(), indexBytesOf(replica) - smallBytes];
    expect(after.heapBytes - before.heapBytes).toBeLessThan(16 * 40_000);
    expect(after.bufferBytes - before.bufferBytes).toBeLessThan(1.25 * largeBytes);
    load(replica, 39_600, i => `DEL d:${100_400 + i}`);
    expect(indexBytesOf(replica) - smallBytes).toBeLessThan(largeBytes / 15);
    load(replica, 1, () => 'FT.DROPINDEX 1');
    expect(indexBytesOf(replica)).toBe(smallBytes);
    expect(replica.ask('FT.SEARCH 2 red LIMIT 0 0')).toEqual([4_000]);
  });

  it('gives its documents low ids again, and finds them meanwhile', SLOW, () => {
    const replica = new SearchReplica([`FT.CREATE i ${SCHEMA}`]);
    const { indexes } = replica.machine;
    load(replica, 2_000, write);
    replica.ask(['DEL', ...times(1_800, i => `d:${i}`)]);
    do expect(replica.ask('FT.SEARCH i "red @n:[1800 2000]" LIMIT 0 0')).toEqual([200]);
    while (indexes.work(true));
    expect(indexes.find(0, 'i')!.index.content.documents.idLimit).toBeLessThan(1_000);
    expect(replica.find('*=>[KNN 1 @v $v]', 'PARAMS 2 v 00001999 DIALECT 2')).toBe('d:1999');
  });

  it.for(['SCHEMA n NUMERIC', `SCHEMA ${times(20, i => `f${i} TAG`).join(' ')}`, SCHEMA])(
    'is small with few documents, and counted: %s',
    SLOW,
    schema => {
      const replica = new SearchReplica();
      const create = (i: number): string => `FT.CREATE i${i} ${schema}`;
      load(replica, 10, write);
      load(replica, 100, create);
      const [before, countedBefore] = [liveMemory(), indexBytesOf(replica)];
      load(replica, 400, i => create(100 + i));
      const after = liveMemory();
      const real = (after.heapBytes + after.bufferBytes - before.heapBytes - before.bufferBytes) / 400;
      const counted = (indexBytesOf(replica) - countedBefore) / 400;
      expect(real).toBeLessThan(1.25 * counted);
      expect(counted).toBeLessThan(64 << 10);
    },
  );

  it('takes a long document in batches', SLOW, () => {
    const replica = new SearchReplica(['FT.CREATE i SCHEMA t TEXT NOSTEM', 'HSET d t "old w7"']);
    const text = times(150_000, i => `w${i} x`).join(' ');
    const before = liveMemory().heapBytes;
    const { add } = TermIndex.prototype;
    let [calls, peakBytes] = [0, 0];
    plant(TermIndex.prototype, 'add', {
      value(this: TermIndex, ...args: Parameters<typeof add>) {
        if (++calls % 50_000 === 0) peakBytes = Math.max(peakBytes, liveMemory().heapBytes - before);
        add.apply(this, args);
      },
    });
    replica.ask(['HSET', 'd', 't', text]);
    expect(peakBytes).toBeLessThan(10 * MIB);
    const queries = ['old', '"w7 x w8"', '"w16382 x w16383"', '"w149998 x w149999"', '"x x"'];
    expect(queries.map(query => replica.find(query))).toEqual(['', 'd', 'd', 'd', '']);
    replica.ask('HSET d t x');
    expect(replica.find('w7')).toBe('');
    expect(replica.machine.indexes.find(0, 'i')!.index.content.text.terms.postingCount).toBe(1);
  });
});
