/** How a filtered query scales with the number of documents, and what an index costs a write. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { assert } from '../../src/lib/assert.ts';
import { grouped } from '../harness/report.ts';
import { compare, SearchNode, STRONG_DB, type Timing, times } from './search-node.ts';

const QUERIES = 2000;
const MATCHES = 100;

/**
 * Each document has a distinct `time`. With more documents and equally many matches, one of the two conditions must
 * match more by itself: the tag if there are always ten, and the range if there are always 1,000 documents per tag.
 */
const TAG_COUNTS: Readonly<Record<string, (documents: number) => number>> = {
  common: () => 10,
  rare: documents => Math.ceil(documents / 1000),
};

async function startWith(documents: number): Promise<SearchNode> {
  const node = await SearchNode.start();
  await node.createIndex('index', 'common TAG rare TAG time NUMERIC SORTABLE');
  await node.load(documents, id => {
    const tags = Object.entries(TAG_COUNTS).flatMap(([field, count]) => [field, `t${id % count(documents)}`]);
    return ['HSET', `doc:${id}`, 'time', String(id), ...tags];
  });
  return node;
}

async function timeQueries(node: SearchNode, documents: number, field: string): Promise<Timing> {
  const tags = TAG_COUNTS[field]!(documents);
  const requests = times(QUERIES, i => {
    const from = (i * 104_729) % (documents - MATCHES * tags + 1);
    const query = `@${field}:{t${i % tags}} @time:[${from} (${from + MATCHES * tags}]`;
    return ['FT.SEARCH', 'index', query, 'SORTBY', 'time', 'DESC', 'LIMIT', '0', '10'];
  });
  const timing = await node.time(() => node.each(requests));
  for (const [total] of timing.result as number[][])
    assert(total === MATCHES, `${total} matches instead of ${MATCHES}`);
  return timing;
}

export async function* filterRows(scale: number): AsyncGenerator<string[]> {
  const [many, few] = [Math.round(scale * 1_000_000), Math.round(scale * 100_000)];
  const [large, small] = [await startWith(many), await startWith(few)];
  for (const field of Object.keys(TAG_COUNTS)) {
    yield compare(
      QUERIES,
      [`A ${field} tag and a range, sorted, ${grouped(many)} documents`, () => timeQueries(large, many, field)],
      [`${grouped(few)} documents`, () => timeQueries(small, few, field)],
    );
  }
  await Promise.all([large.stop(), small.stop()]);
}

/** redis-benchmark replaces each occurrence by another number, so every write changes all five fields. */
const RANDOM = '__rand_int__';
const SCHEMA = 'title TEXT user TAG thread TAG price NUMERIC time NUMERIC SORTABLE';
const FIELDS = {
  title: `order number ${RANDOM}`,
  user: `u${RANDOM}`,
  thread: `t${RANDOM}`,
  price: RANDOM,
  time: RANDOM,
};

export async function* writeRows(scale: number): AsyncGenerator<string[]> {
  const [keys, writes] = [Math.round(scale * 100_000), Math.round(scale * 50_000)];
  const [indexed, plain] = [await SearchNode.start(), await SearchNode.start()];
  await indexed.createIndex('index', SCHEMA);
  for (const pipeline of [1, 16]) {
    const write = (node: SearchNode): Promise<Timing> => {
      const flags = `-p ${node.server.port} --dbnum ${STRONG_DB} -q -c 50 -r ${keys} -n ${writes} -P ${pipeline}`;
      const args = [...flags.split(' '), 'HSET', `doc:${RANDOM}`, ...Object.entries(FIELDS).flat()];
      return node.time(() => promisify(execFile)('redis-benchmark', args));
    };
    yield compare(
      writes,
      [`HSET of five indexed fields, 50 clients, pipelines of ${pipeline}`, () => write(indexed)],
      ['No index', () => write(plain)],
    );
  }
  await Promise.all([indexed.stop(), plain.stop()]);
}
