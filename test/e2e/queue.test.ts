import type { Redis } from 'ioredis';
import { beforeAll, describe, expect, it } from 'vitest';
import { isLong } from '../support/long.ts';
import { retried, until } from '../support/until.ts';
import { ON_DISK, SHORT_TIMEOUT, SMALL_NODE, sharedCluster, type TestCluster } from './test-cluster.ts';

const PRODUCERS = 10;
const CONSUMERS = 10;
/** A job takes more commands to do than to queue, so without a limit the test would mostly drain its backlog. */
const MAX_BACKLOG = 100;

/** A client that fails over to another node when its own is gone. */
class Worker {
  readonly #cluster: TestCluster;
  #node: number;
  #client: Redis | undefined;

  constructor(cluster: TestCluster, number: number) {
    this.#cluster = cluster;
    this.#node = number % 3;
  }

  /** @returns undefined if the command's outcome is unknown. */
  async call(...command: readonly string[]): Promise<{ readonly reply: unknown } | undefined> {
    try {
      this.#client ??= this.#cluster.nodes[++this.#node % 3]!.connect(3, { retryStrategy: () => null });
      return { reply: await this.#client.call(command[0]!, command.slice(1)) };
    } catch {
      await this.close();
      return undefined;
    }
  }

  /** Retries an idempotent command until it has run. */
  callUntilRun(...command: readonly string[]): Promise<unknown> {
    return retried(async () => ((await this.call(...command)) ?? expect.fail('no node runs it')).reply);
  }

  async close(): Promise<void> {
    this.#client?.disconnect();
    this.#client = undefined;
  }
}

describe('a queue on three nodes with disks', () => {
  const cluster = sharedCluster(3, [SHORT_TIMEOUT, SMALL_NODE, ON_DISK]);

  beforeAll(async () => {
    await until('it has a leader', async () => (await cluster.client(0, 3).set('ready', '1')) === 'OK');
  });

  it(`loses no job and does none twice when ${isLong ? 'each node' : 'the leader'} is killed`, async () => {
    let isOver = false;
    /** Jobs whose producer knows that they are in the queue, and those that may be. */
    const queued = new Set<string>();
    const uncertain = new Set<string>();
    const done: string[] = [];

    const produce = async (number: number): Promise<void> => {
      const worker = new Worker(cluster, number);
      for (let i = 0; !isOver; i++) {
        await until('the consumers keep up', () => isOver || queued.size - done.length < MAX_BACKLOG);
        const job = `${number}:${i}`;
        const pushed = await worker.call('RPUSH', 'jobs', job);
        (pushed === undefined ? uncertain : queued).add(job);
      }
      await worker.close();
    };

    const consume = async (number: number): Promise<void> => {
      const worker = new Worker(cluster, number);
      const mine = `doing:${number}`;
      const own = new Set<string>();
      const finish = async (job: string): Promise<void> => {
        if (!own.has(job)) done.push(job);
        own.add(job);
        await worker.callUntilRun('LREM', mine, '1', job);
      };
      for (;;) {
        const taken = await worker.call('BLMOVE', 'jobs', mine, 'LEFT', 'RIGHT', '0.5');
        if (taken === undefined) {
          // The job may have been moved, though the reply is lost.
          for (const job of (await worker.callUntilRun('LRANGE', mine, '0', '-1')) as string[]) await finish(job);
        } else if (taken.reply !== null) await finish(taken.reply as string);
        else if (isOver) break;
      }
      await worker.close();
    };

    const producers = Array.from({ length: PRODUCERS }, (_, i) => produce(i));
    const consumers = Array.from({ length: CONSUMERS }, (_, i) => consume(i));
    const untilBusy = async (): Promise<void> => {
      const before = done.length;
      await until('jobs are done', () => done.length > before + 200);
    };
    for (const node of isLong ? cluster.nodes : (await cluster.leaderFirst()).slice(0, 1)) {
      await untilBusy();
      await node.end('SIGKILL');
      await untilBusy();
      await cluster.start([node]);
    }
    isOver = true;
    await Promise.all([...producers, ...consumers]);

    const times = new Map<string, number>();
    for (const job of done) times.set(job, (times.get(job) ?? 0) + 1);
    expect([...queued].filter(job => !times.has(job))).toEqual([]);
    expect([...times].filter(([, count]) => count > 1)).toEqual([]);
    expect([...times.keys()].filter(job => !queued.has(job) && !uncertain.has(job))).toEqual([]);
    expect(queued.size).toBeGreaterThan(isLong ? 1_000 : 300);
    console.info(`${queued.size} jobs queued, ${uncertain.size} perhaps, ${done.length} done`);
  });
});
