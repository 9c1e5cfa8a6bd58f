import { setTimeout as sleep } from 'node:timers/promises';
import { listNodes } from '../../src/tools/redis-client/node-list.ts';
import type { Contestant } from './contestant.ts';
import type { LoadResult } from './load-plan.ts';
import { Noise } from './noise.ts';
import { memoryOf } from './proc.ts';
import { median } from './statistics.ts';

const INTERVAL_MS = 250;
const REQUEST_TIMEOUT_MS = 5000;

/** Observations of a cluster under load. */
export interface Watched {
  /** The samples of each node's resident memory, in bytes. */
  readonly residentBytes: Readonly<Record<string, readonly number[]>>;
  /** The samples of the machine's use by other processes, each with its time in Unix milliseconds. */
  readonly noise: ReadonlyArray<{ readonly atMs: number; readonly share: number }>;
  readonly polls: number;
  /** The number of times that a node reported another one as not alive, and the suspicions in the logs. */
  readonly notAlive: Readonly<Record<string, number>>;
  /** The number of polls that failed, per node. */
  readonly failedPolls: Readonly<Record<string, number>>;
}

/** Polls the nodes' memory and membership tables until it is stopped. */
export class Watch {
  readonly #cluster: Contestant;
  readonly #resident = new Map<string, number[]>();
  readonly #notAlive = new Map<string, number>();
  readonly #failed = new Map<string, number>();
  /** The number of lines in each node's log at the start. */
  readonly #linesBefore: readonly number[];
  readonly #noise: { atMs: number; share: number }[] = [];
  readonly #pids: readonly number[];
  #polls = 0;
  #isDone = false;
  readonly #ended: Promise<unknown>;

  /** @param clientPid the process of the load's clients, which is not one of the other processes. */
  constructor(cluster: Contestant, clientPid: number) {
    this.#cluster = cluster;
    this.#pids = [...cluster.pids, clientPid];
    this.#linesBefore = cluster.servers.map(({ lines }) => lines.length);
    this.#ended = this.#run();
  }

  async stop(): Promise<Watched> {
    this.#isDone = true;
    await this.#ended;
    // A suspicion that was refuted between two polls is only in the log.
    for (const [index, { name, lines }] of this.#cluster.servers.entries()) {
      for (const line of lines.slice(this.#linesBefore[index])) {
        if (/node is (suspect|dead)/.test(line)) count(this.#notAlive, `${name} logged: ${line}`);
      }
    }
    return {
      residentBytes: Object.fromEntries(this.#resident),
      noise: this.#noise,
      polls: this.#polls,
      notAlive: Object.fromEntries(this.#notAlive),
      failedPolls: Object.fromEntries(this.#failed),
    };
  }

  async #run(): Promise<void> {
    while (!this.#isDone) {
      const noise = new Noise(this.#pids);
      await Promise.all(this.#cluster.servers.map(server => this.#poll(server.name, server.port, server.pid)));
      await sleep(INTERVAL_MS);
      if (!this.#isDone) this.#noise.push({ atMs: performance.timeOrigin + performance.now(), share: noise.share() });
    }
  }

  async #poll(name: string, port: number, pid: number): Promise<void> {
    const series = this.#resident.get(name) ?? [];
    series.push(memoryOf(pid).residentBytes);
    this.#resident.set(name, series);
    this.#polls++;
    try {
      const nodes = await listNodes({ host: '127.0.0.1', port }, REQUEST_TIMEOUT_MS);
      for (const node of nodes) {
        const status = node.get('status');
        if (status !== 'alive') count(this.#notAlive, `${name} calls ${node.get('name')} ${status}`);
      }
    } catch (error) {
      count(this.#failed, `${name}: ${(error as Error).message}`);
    }
  }
}

function count(counts: Map<string, number>, what: string): void {
  counts.set(what, (counts.get(what) ?? 0) + 1);
}

/**
 * Whether memory has stopped growing: the median of the last third of the samples is at most 10 % above that of the
 * second third. A leak keeps growing, whereas garbage fluctuates.
 */
export function isBounded(series: readonly number[]): boolean {
  const third = Math.floor(series.length / 3);
  if (third === 0) return false;
  return median(series.slice(-third)) <= 1.1 * median(series.slice(-2 * third, -third));
}

/**
 * The mean use of the machine by other processes in the seconds with a slow small operation, and in the others;
 * undefined when there were none.
 */
export function noiseWhenSlow(
  { startedMs, worstSmallMs }: Pick<LoadResult, 'startedMs' | 'worstSmallMs'>,
  noise: Watched['noise'],
  slowMs: number,
): { readonly slowSeconds: number; readonly slow: number | undefined; readonly rest: number | undefined } {
  const [slow, rest]: [number[], number[]] = [[], []];
  for (const { atMs, share } of noise) {
    const worstMs = worstSmallMs[Math.floor((atMs - startedMs) / 1000)];
    if (worstMs !== undefined) (worstMs > slowMs ? slow : rest).push(share);
  }
  const mean = (shares: number[]) =>
    shares.length === 0 ? undefined : shares.reduce((sum, share) => sum + share, 0) / shares.length;
  return { slowSeconds: worstSmallMs.filter(ms => ms > slowMs).length, slow: mean(slow), rest: mean(rest) };
}
