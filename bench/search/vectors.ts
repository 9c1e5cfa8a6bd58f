/** Nearest-neighbor queries through the socket, against libraries in process. */
import { readFileSync } from 'node:fs';
import type { Request } from '../../src/tools/redis-client/resp-client.ts';
import { grouped } from '../harness/report.ts';
import { type Answers, DIMENSIONS, MAX_VECTORS, prepareEmbeddings, QUERIES, startPeers } from './python.ts';
import { compare, SearchNode, type Timing, times } from './search-node.ts';

const M = 16;
const EF_CONSTRUCTION = 200;
const K = 10;
const MIN_RECALL = 0.95;
const MAX_EF = 256;
const FLAT_QUERIES = 100;
const CLIENTS = 8;
const ATTRIBUTES = `TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC COSINE`;

function recallOf({ ids }: Answers, exact: Answers): number {
  return ids.flatMap((found, query) => found.filter(id => exact.ids[query]!.includes(id))).length / (K * ids.length);
}

/** Bisects for the least `ef` that reaches `MIN_RECALL`. */
async function tune(search: (ef: number) => Promise<Answers>, exact: Answers): Promise<{ ef: number; label: string }> {
  let ef = MAX_EF;
  for (let low = K; low < ef;) {
    const middle = (low + ef) >> 1;
    if (recallOf(await search(middle), exact) >= MIN_RECALL) ef = middle;
    else low = middle + 1;
  }
  return { ef, label: `ef ${ef}, recall ${recallOf(await search(ef), exact).toFixed(3)}` };
}

async function startBoth(documents: number) {
  const file = readFileSync(prepareEmbeddings());
  const vector = (row: number): Buffer => file.subarray(4 * DIMENSIONS * row, 4 * DIMENSIONS * (row + 1));
  const node = await SearchNode.start(CLIENTS);
  await node.load(documents, id => ['HSET', String(id), 'v', vector(id)]);
  async function search(queries: number, attributes: string, clients: number): Promise<Answers> {
    const head = ['FT.SEARCH', 'index', `*=>[KNN ${K} @v $q ${attributes} AS distance]`];
    const options = 'SORTBY distance RETURN 1 distance DIALECT 2 PARAMS 2 q'.split(' ');
    const requests = times<Request>(queries, i => [...head, ...options, vector(MAX_VECTORS + i)]);
    const { result, ...timing } = await node.time(() => node.each(requests, clients));
    return { ...timing, ids: result.map(reply => (reply as unknown[]).filter((_, i) => i % 2 === 1).map(Number)) };
  }
  return { node, search, peers: startPeers(documents, M, EF_CONSTRUCTION) };
}

export async function* hnswRows(scale: number): AsyncGenerator<string[]> {
  const documents = Math.round(scale * MAX_VECTORS);
  const { node, search, peers } = await startBoth(documents);
  const schema = `v VECTOR HNSW 10 ${ATTRIBUTES} M ${M} EF_CONSTRUCTION ${EF_CONSTRUCTION}`;
  const ourBuild = await node.time(() => node.createIndex('index', schema));
  const theirBuild = await peers.search('hnswlib', 0, K);
  const rate = ({ seconds }: Timing): string => grouped(documents / seconds);
  const ratios = (['seconds', 'cpuSeconds'] as const).map(clock => (theirBuild[clock] / ourBuild[clock]).toFixed(2));
  yield [`HNSW, inserting ${grouped(documents)} vectors`, rate(ourBuild), 'hnswlib', rate(theirBuild), ...ratios];
  const exact = await peers.search('faiss', QUERIES, K);
  const ours = await tune(ef => search(QUERIES, `EF_RUNTIME ${ef}`, CLIENTS), exact);
  const theirs = await tune(ef => peers.search('hnswlib', QUERIES, ef), exact);
  for (const clients of [1, CLIENTS]) {
    yield compare(
      QUERIES,
      [`HNSW, ${ours.label}, ${clients} at a time`, () => search(QUERIES, `EF_RUNTIME ${ours.ef}`, clients)],
      [`hnswlib, ${theirs.label}`, () => peers.search('hnswlib', QUERIES, theirs.ef)],
    );
  }
  peers.stop();
  await node.stop();
}

export async function* flatRows(scale: number): AsyncGenerator<string[]> {
  const { node, search, peers } = await startBoth(Math.round(scale * MAX_VECTORS));
  await node.createIndex('index', `v VECTOR FLAT 6 ${ATTRIBUTES}`);
  const ours = (): Promise<Answers> => search(FLAT_QUERIES, '', 1);
  const theirs = (): Promise<Answers> => peers.search('faiss', FLAT_QUERIES, K);
  const recall = recallOf(await ours(), await theirs()).toFixed(3);
  yield compare(FLAT_QUERIES, [`FLAT, recall ${recall}, 1 at a time`, ours], ['FAISS IndexFlatIP', theirs]);
  peers.stop();
  await node.stop();
}
