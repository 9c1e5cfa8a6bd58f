import { setTimeout as sleep } from 'node:timers/promises';
import { randomBelow, randomFraction } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { type Reply, type Request, sendRequests, throwOnError } from '../../src/tools/redis-client/resp-client.ts';
import { median } from '../harness/statistics.ts';
import { times } from './search-node.ts';

const DIMENSIONS = 128;
const CLUSTERS = 300;
const QUERIES = 100;
const K = 10;
const BATCH = 500;
const PAUSE_MS = 20;
const TIMEOUT_MS = 60_000;

export const SCHEMA: string = `v VECTOR HNSW 8 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC L2 EF_RUNTIME 64`;

export type LoadResult = Readonly<Record<'queries' | 'writes' | 'errors' | 'recall' | 'medianMs' | 'maxMs', number>>;

const blobOf = ({ buffer }: Float32Array): Buffer => Buffer.from(buffer);

function distanceOf(a: Float32Array, b: Float32Array): number {
  let sum = 0;
  for (let i = 0; i < DIMENSIONS; i++) sum += (a[i]! - b[i]!) * (a[i]! - b[i]!);
  return sum;
}

/** A client that searches clustered vectors and checks the results against its own copy, and one that replaces them. */
export class VectorLoad {
  /** As a load balancer would, the clients skip the node that is restarting. */
  avoidedPort: number | undefined;
  readonly #ports: readonly number[];
  readonly #random = new SeededRandom(1);
  readonly #centers = times(CLUSTERS, () => times(DIMENSIONS, () => randomFraction(this.#random)));
  /** Each with its distance from every document. */
  readonly #queries: readonly { readonly vector: Float32Array; readonly distances: Float32Array }[];
  readonly #count: number;

  constructor(count: number, ports: readonly number[]) {
    this.#count = count;
    this.#ports = ports;
    this.#queries = times(QUERIES, () => ({ vector: this.#newVector(), distances: new Float32Array(count) }));
  }

  async fill(): Promise<void> {
    for (let from = 0; from < this.#count; from += BATCH)
      await this.#send(times(Math.min(BATCH, this.#count - from), i => this.#newWrite(from + i)));
  }

  async during(action: () => Promise<void>): Promise<LoadResult> {
    const latenciesMs: number[] = [];
    let [isOver, hits, writes, errors] = [false, 0, 0, 0];
    const repeat = async (step: () => Promise<void>): Promise<void> => {
      for (; !isOver; await sleep(PAUSE_MS)) await step().catch(() => errors++);
    };
    const reader = repeat(async () => {
      const { vector, distances } = this.#pick(this.#queries);
      const options = 'NOCONTENT DIALECT 2 PARAMS 2 q'.split(' ');
      const startMs = performance.now();
      const [reply] = await this.#send([['FT.SEARCH', 'index', `*=>[KNN ${K} @v $q]`, ...options, blobOf(vector)]]);
      latenciesMs.push(performance.now() - startMs);
      hits += hitsAmong((reply as Reply[]).slice(1).map(Number), distances);
    });
    const writer = repeat(async () => {
      await this.#send([this.#newWrite(randomBelow(this.#random, this.#count))]);
      writes++;
    });
    await action();
    isOver = true;
    await Promise.all([reader, writer]);
    const [queries, medianMs, maxMs] = [latenciesMs.length, median(latenciesMs), Math.max(...latenciesMs)];
    return { queries, writes, errors, recall: hits / (K * queries), medianMs, maxMs };
  }

  #newVector(): Float32Array {
    return new Float32Array(this.#pick(this.#centers).map(x => x + 0.6 * randomFraction(this.#random)));
  }

  #newWrite(id: number): Request {
    const written = this.#newVector();
    for (const { vector, distances } of this.#queries) distances[id] = distanceOf(vector, written);
    return ['HSET', String(id), 'v', blobOf(written)];
  }

  async #send(requests: readonly Request[]): Promise<readonly Reply[]> {
    const port = this.#pick(this.#ports.filter(each => each !== this.avoidedPort));
    return throwOnError(await sendRequests({ host: '127.0.0.1', port }, requests, TIMEOUT_MS));
  }

  #pick<T>(items: readonly T[]): T {
    return items[randomBelow(this.#random, items.length)]!;
  }
}

/** How many of the ids are among the `K` nearest. */
function hitsAmong(ids: readonly number[], distances: Float32Array): number {
  const farthest = Math.max(...ids.map(id => distances[id]!));
  const bound = distances.filter(distance => distance <= farthest).sort()[K - 1] ?? farthest;
  return ids.filter(id => distances[id]! <= bound).length;
}
