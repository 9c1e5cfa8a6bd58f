import { setTimeout as sleep } from 'node:timers/promises';
import {
  fieldOf,
  type Reply,
  type Request,
  RespConnection,
  throwOnError,
} from '../../src/tools/redis-client/resp-client.ts';
import { threadSeconds } from '../harness/proc.ts';
import { grouped } from '../harness/report.ts';
import type { ServerProcess } from '../harness/server-process.ts';
import { leaderOf, startCoterie } from '../harness/start-coterie.ts';
import { median, pairwiseRatio } from '../harness/statistics.ts';

export const STRONG_DB = '3';
const TIMEOUT_MS = 120_000;
const POLL_INTERVAL_MS = 250;
const BATCH = 500;
const ROUNDS = 5;

export interface Timing {
  readonly seconds: number;
  /** Of the server's or the library's threads, without the client. */
  readonly cpuSeconds: number;
}

export const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

/** A single node without a disk, and connections to its strong keyspace. */
export class SearchNode {
  readonly server: ServerProcess;
  readonly #connections: readonly RespConnection[];

  private constructor(server: ServerProcess, clients: number) {
    this.server = server;
    this.#connections = times(clients, () => new RespConnection({ host: '127.0.0.1', port: server.port }));
  }

  static async start(clients = 1): Promise<SearchNode> {
    const node = new SearchNode(await leaderOf(await startCoterie(1)), clients);
    for (const connection of node.#connections)
      throwOnError(await connection.send([['SELECT', STRONG_DB]], TIMEOUT_MS));
    return node;
  }

  async command(line: string): Promise<Reply> {
    return (await this.each([line.split(' ')]))[0]!;
  }

  /** Runs requests without pipelining. */
  async each(requests: readonly Request[], clients = 1): Promise<readonly Reply[]> {
    const replies: Reply[] = [];
    const remaining = requests.entries();
    await Promise.all(
      this.#connections.slice(0, clients).map(async connection => {
        for (const [i, request] of remaining) replies[i] = (await connection.send([request], TIMEOUT_MS))[0]!;
      }),
    );
    return throwOnError(replies);
  }

  async load(count: number, requestOf: (i: number) => Request): Promise<void> {
    for (let from = 0; from < count; from += BATCH) {
      const requests = times(Math.min(BATCH, count - from), i => requestOf(from + i));
      throwOnError(await this.#connections[0]!.send(requests, TIMEOUT_MS));
    }
  }

  /** Creates an index of all hashes, and waits until it and its graphs are complete. */
  async createIndex(name: string, schema: string): Promise<void> {
    await this.command(`FT.CREATE ${name} SCHEMA ${schema}`);
    for (;;) {
      const info = await this.command(`FT.INFO ${name}`);
      if (!['indexing', 'vector_backlog'].some(field => Number(fieldOf(info, field)) > 0)) return;
      await sleep(POLL_INTERVAL_MS);
    }
  }

  async time<T>(action: () => Promise<T>): Promise<Timing & { readonly result: T }> {
    const cpuSeconds = (): number => Object.values(threadSeconds(this.server.pid)).reduce((a, b) => a + b);
    const [cpuBefore, beforeMs] = [cpuSeconds(), performance.now()];
    const result = await action();
    return { result, seconds: (performance.now() - beforeMs) / 1000, cpuSeconds: cpuSeconds() - cpuBefore };
  }

  async stop(): Promise<void> {
    for (const connection of this.#connections) connection.close();
    await this.server.stop();
  }
}

export const HEADINGS = ['Case', 'Per second', 'Compared with', 'Per second', 'Ratio', 'Ratio by CPU time'];

type Side = readonly [name: string, run: () => Promise<Timing>];

/** Runs both sides in turn, after a round of warm-up. @returns a row of medians under `HEADINGS`. */
export async function compare(operations: number, ours: Side, theirs: Side): Promise<string[]> {
  const rounds: Timing[][] = [];
  for (let round = 0; round <= ROUNDS; round++) rounds.push([await ours[1](), await theirs[1]()]);
  const rates = (side: number, clock: keyof Timing) => rounds.slice(1).map(round => operations / round[side]![clock]);
  const rate = (side: number) => grouped(median(rates(side, 'seconds')));
  const ratio = (clock: keyof Timing) => pairwiseRatio(rates(0, clock), rates(1, clock)).median.toFixed(2);
  return [ours[0], rate(0), theirs[0], rate(1), ratio('seconds'), ratio('cpuSeconds')];
}
