import { setTimeout as pause } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { expect } from 'vitest';
import { EXPIRY_TOLERANCE_MS } from '../black-box/contents.ts';
import type { TestCluster } from '../e2e/test-cluster.ts';
import { retried, until } from '../support/until.ts';
import { PoppedJobs } from './popped-jobs.ts';
import type { Deployment } from './upgrading-cluster.ts';

type Command = readonly [name: string, ...args: (string | number)[]];

/** A write, and the read that finds it. */
interface Write {
  readonly command: Command;
  readonly read: Command;
  readonly expected: unknown;
}

/** @param id is unique. @param n counts the writes of one writer, so that writers share collections. */
type Kind = (id: string, n: number) => Write;

const FAR_MS = 4_102_444_800_000;
/** Between two rounds of a writer's commands. */
const PAUSE_MS = 200;

/** What a client may get while a node restarts. The write may or may not have had its effect. */
export const TEMPORARY =
  /^(?:UNAVAILABLE|INDETERMINATE|LOADING|CLUSTERDOWN) |max retries per request|Connection is closed/;

/**
 * Nodes of 0.8.0 cannot prove that they have what another has served. So a session of database 0 is refused while that
 * node is down, by a coordinator of either version. That ends when the cluster's version rises.
 */
export const HOLDER_IS_DOWN =
  /^STALE this session (?:has seen (?:fields of the key|data)|may have seen a newer .* key) on /;

const SCRIPT = `
  local job = cjson.decode(ARGV[1])
  redis.call('SET', KEYS[1], cjson.encode({job.id, cmsgpack.unpack(cmsgpack.pack(job.n))}))`;

/** Transactions and scripts increment both keys, so the keys differ if one has run in part. */
const PAIR = ['{pair}:left', '{pair}:right'] as const;
const INCREMENT_PAIR = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])";

const DRAIN = "while redis.call('LMOVE', KEYS[1], KEYS[2], 'LEFT', 'RIGHT') do end";

const partOf = (name: string, n: number): string => `${name}:${Math.floor(n / 500)}`;

function expiring(toleranceMs: number): Kind {
  return (id, n) => ({
    command: ['SET', id, id, 'PXAT', FAR_MS + n],
    read: ['PEXPIRETIME', id],
    expected: expect.toSatisfy((atMs: number) => Math.abs(atMs - FAR_MS - n) <= toleranceMs),
  });
}

const KINDS: readonly Kind[] = [
  (id, n) => {
    const value = id.padEnd(2 ** (n % 17), '.');
    return { command: ['SET', id, value], read: ['GET', id], expected: value };
  },
  id => ({ command: ['SET', id, id, 'PX', 100], read: ['EXISTS', id], expected: 0 }),
  (id, n) => ({ command: ['HSET', partOf('hash', n), id, n], read: ['HGET', partOf('hash', n), id], expected: `${n}` }),
  (id, n) => ({ command: ['SADD', partOf('set', n), id], read: ['SISMEMBER', partOf('set', n), id], expected: 1 }),
  (id, n) => ({
    command: ['ZADD', partOf('zset', n), n, id],
    read: ['ZSCORE', partOf('zset', n), id],
    expected: `${n}`,
  }),
];

const STRONG_KINDS: readonly Kind[] = [
  ...KINDS,
  expiring(EXPIRY_TOLERANCE_MS),
  (id, n) => ({
    command: ['EVAL', SCRIPT, 1, id, JSON.stringify({ id, n })],
    read: ['GET', id],
    expected: JSON.stringify([id, n]),
  }),
  // Blocked workers move each job to `{jobs}:done`.
  id => ({
    command: ['RPUSH', 'jobs', id],
    read: ['LPOS', '{jobs}:done', id, 'COUNT', 0],
    expected: [expect.any(Number)],
  }),
  (id, n) => {
    const [stream, entry] = [`stream:${id.split(':')[0]}`, `${n + 1}-0`];
    const expected = [[entry, ['id', id]]];
    return { command: ['XADD', stream, entry, 'id', id], read: ['XRANGE', stream, entry, entry], expected };
  },
];

/** The acknowledged writes of one database. */
class Ledger {
  readonly acknowledged: Write[] = [];
  readonly increments = new Increments();
  readonly pairIncrements = new Increments();
}

class Increments {
  sent = 0;
  acknowledged = 0;

  async count(isAcknowledged: Promise<boolean>): Promise<void> {
    this.sent++;
    if (await isAcknowledged) this.acknowledged++;
  }

  expectTotal(reply: unknown, what: string): void {
    expect(Number(reply), what).toBeGreaterThanOrEqual(this.acknowledged);
    expect(Number(reply), what).toBeLessThanOrEqual(this.sent);
  }
}

/** A writer for each database and two blocked workers on each node. They stay with their node while it restarts. */
export class Writers {
  /** Error replies that no restart explains. */
  readonly unexpectedErrors = new Set<string>();
  readonly #cluster: TestCluster;
  readonly #strongDbs: Deployment['strongDbs'];
  readonly #ledgers: ReadonlyMap<number, Ledger>;
  readonly #popped: PoppedJobs;
  /** The number of acknowledged commands, by client. */
  readonly #progress = new Map<string, number>();
  readonly #running: Promise<void>[] = [];
  #isStopped = false;
  #isUpgraded = false;

  constructor(cluster: TestCluster, { leaderlessDbs, strongDbs, redelivers }: Deployment) {
    this.#cluster = cluster;
    this.#strongDbs = strongDbs;
    this.#ledgers = new Map([...leaderlessDbs, ...strongDbs].map(db => [db, new Ledger()]));
    this.#popped = new PoppedJobs(redelivers);
    for (const [index, { name }] of cluster.nodes.entries()) {
      for (const db of this.#ledgers.keys())
        this.#running.push(this.#write(`${name}-db${db}`, cluster.client(index, db), db));
      const [mover, popper] = [cluster.client(index, strongDbs[0]), cluster.client(index, strongDbs[0])];
      this.#running.push(
        this.#work(`${name}-moving-worker`, () => mover.blmove('jobs', '{jobs}:done', 'LEFT', 'RIGHT', 2)),
        this.#work(`${name}-popping-worker`, () => this.#popped.pop(popper)),
      );
    }
  }

  get summary(): string {
    const counts = [...this.#ledgers.values()].map(
      each => each.acknowledged.length + each.increments.acknowledged + each.pairIncrements.acknowledged,
    );
    return `${counts.reduce((a, b) => a + b)} acknowledged writes were found on every node; ${this.#popped.summary}`;
  }

  /** Waits until each writer has had 100 more commands acknowledged, and each worker has got a job. */
  async untilProgress(): Promise<void> {
    for (const [name, before] of [...this.#progress]) {
      const goal = before + (name.endsWith('worker') ? 1 : 100);
      await until(`${name} makes progress`, () => this.#progress.get(name)! >= goal, 180_000);
    }
  }

  /** Call this once the cluster's version has risen. No later command may get `STALE`. */
  upgraded(): void {
    this.#isUpgraded = true;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  /** Reads every acknowledged write at every node. Call it after `stop`. */
  async expectAllWrites(): Promise<void> {
    await this.#popped.expectDeliveries(this.#cluster.client(0, this.#strongDbs[0]));
    for (const [db, { acknowledged, increments, pairIncrements }] of this.#ledgers) {
      const first = this.#cluster.client(0, db);
      if (this.#strongDbs.includes(db))
        await until('the queue is empty', async () => (await first.eval(DRAIN, 2, 'jobs', '{jobs}:done')) === null);
      else
        await until(
          `database ${db} converges`,
          async () => (await first.call('COTERIE', 'CONVERGED', db)) === 0,
          180_000,
          500,
        );
      for (const [index, { name }] of this.#cluster.nodes.entries()) {
        const client = this.#cluster.client(index, db);
        for (let from = 0; from < acknowledged.length; from += 500) {
          const writes = acknowledged.slice(from, from + 500);
          const replies = await Promise.all(writes.map(({ read }) => readFrom(client, read)));
          for (const [i, { read, expected }] of writes.entries())
            expect(replies[i], `${read.join(' ')} at ${name}, database ${db}`).toEqual(expected);
        }
        increments.expectTotal(await readFrom(client, ['GET', 'counter']), `the counter at ${name}, database ${db}`);
        const [left, right] = (await readFrom(client, ['MGET', ...PAIR])) as unknown[];
        expect(left, `the pair at ${name}, database ${db}`).toBe(right);
        pairIncrements.expectTotal(left, `the pair at ${name}, database ${db}`);
      }
    }
  }

  async #write(name: string, client: Redis, db: number): Promise<void> {
    const isStrong = this.#strongDbs.includes(db);
    const kinds = isStrong ? STRONG_KINDS : [...KINDS, expiring(0)];
    const { acknowledged, increments, pairIncrements } = this.#ledgers.get(db)!;
    this.#progress.set(name, 0);
    const succeeds = (reply: Promise<unknown>): Promise<boolean> => this.#succeeds(name, reply);
    const write = async (kind: Kind, n: number): Promise<void> => {
      const sent = kind(`${name}:${n}`, n);
      const [command, ...args] = sent.command;
      if (await succeeds(client.call(command, args))) acknowledged.push(sent);
    };
    for (let n = 0; !this.#isStopped; n += kinds.length) {
      await Promise.all([
        ...kinds.map((kind, i) => write(kind, n + i)),
        increments.count(succeeds(client.incr('counter'))),
        isStrong && pairIncrements.count(succeeds(exec(client.multi().incr(PAIR[0]).incr(PAIR[1])))),
        isStrong && pairIncrements.count(succeeds(client.eval(INCREMENT_PAIR, 2, ...PAIR))),
        db === this.#strongDbs[0] && succeeds(this.#popped.push(client, `${name}:${n}`)),
      ]);
      await pause(PAUSE_MS);
    }
  }

  /** @param takeJob resolves to null after a timeout. */
  async #work(name: string, takeJob: () => Promise<unknown>): Promise<void> {
    this.#progress.set(name, 0);
    while (!this.#isStopped) {
      await this.#succeeds(name, takeJob());
      await pause(PAUSE_MS / 10);
    }
  }

  async #succeeds(name: string, reply: Promise<unknown>): Promise<boolean> {
    const mayBeStale = !this.#isUpgraded && name.endsWith('-db0');
    try {
      if ((await reply) !== null) this.#progress.set(name, this.#progress.get(name)! + 1);
      return true;
    } catch (error) {
      const { message, command } = error as Error & { command?: { name: string } };
      const isExplained = TEMPORARY.test(message) || (mayBeStale && HOLDER_IS_DOWN.test(message));
      if (!isExplained) this.unexpectedErrors.add(`${name}: ${command?.name}: ${message}`);
      return false;
    }
  }
}

/** Runs a transaction. @throws its first error, also if it has only caused an `EXECABORT`. */
export async function exec(transaction: ReturnType<Redis['multi']>): Promise<void> {
  const results = await transaction.exec().catch((error: Error & { previousErrors?: Error[] }) => {
    throw error.previousErrors?.[0] ?? error;
  });
  for (const [error] of results!) if (error !== null) throw error;
}

/** Retries a read that fails, as it may on a busy machine. */
function readFrom(client: Redis, [command, ...args]: Command): Promise<unknown> {
  return retried(() => client.call(command, args));
}
