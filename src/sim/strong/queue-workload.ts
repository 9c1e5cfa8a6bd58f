import { randomChance, randomFraction, randomLogUniform } from '../../lib/random.ts';
import type { SeededRandom } from '../../lib/seeded-random.ts';
import type { Report } from '../violation.ts';
import { SimClient } from '../workloads/client.ts';
import type { Behaviour, Checker, Connection, Pace, Request, Workload } from '../workloads/workload.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { EXPIRING, labelOf, QUEUES, QueueRequests, request, STREAM } from './queue-requests.ts';
import { RaftTarget } from './raft-group.ts';
import { ShardedTarget } from './shards/sharded-target.ts';
import { slotsOf } from './shards/tagged-keys.ts';

/** A job that its worker has yet to confirm. */
interface HeldJob {
  readonly label: string;
  readonly connection: Connection;
  readonly sinceMs: number;
}

/** Checks that jobs are delivered at most once or, with a `redelivery-window`, at least once. */
class JobLedger {
  readonly #report: Report;
  readonly #windowMs: number;
  readonly #acknowledged: string[] = [];
  /** By label: the deliveries, except those that a crash has certainly left unconfirmed. */
  readonly #deliveries = new Map<string, number>();
  /** By worker. */
  readonly #held = new Map<number, HeldJob>();

  constructor(report: Report, windowMs: number) {
    this.#report = report;
    this.#windowMs = windowMs;
  }

  /** The acknowledged jobs that must be in a queue, or return to one. */
  get owed(): readonly string[] {
    return this.#windowMs === 0 ? [] : this.#acknowledged.filter(label => !this.#deliveries.get(label));
  }

  pushed(labels: readonly string[]): void {
    this.#acknowledged.push(...labels);
  }

  delivered(worker: number, job: HeldJob): void {
    const earlier = this.#deliveries.get(job.label) ?? 0;
    if (earlier > 0 && this.#windowMs === 0)
      this.#report({ kind: 'invented-value', what: `job ${job.label} came twice` });
    this.#deliveries.set(job.label, earlier + 1);
    this.#held.set(worker, job);
  }

  /** A worker confirms its job by sending a command, or by closing the connection. */
  stepped(worker: number, connection: Connection, isSending: boolean): void {
    if (isSending || this.#held.get(worker)?.connection !== connection) this.#held.delete(worker);
  }

  crashed(node: string, nowMs: number): void {
    for (const [worker, { label, connection, sinceMs }] of this.#held) {
      if (connection.node !== node) continue;
      this.#held.delete(worker);
      // The node's window began before the worker had the job.
      if (nowMs - sinceMs < 0.9 * this.#windowMs) this.#deliveries.set(label, this.#deliveries.get(label)! - 1);
    }
  }
}

/** Writers are active in the first part of each period. In the rest, elections find an idle log. */
const PERIOD_MS = 16_000;
const ACTIVE_MS = 4_000;

/** Workers come back from their jobs together, this long after the start of a period, and find a backlog. */
const RETURN_MS = 5_000;
/** With shards they come back within this time instead, so that slots move with blocked clients and unconfirmed pops. */
const MAX_JOB_MS = 4_000;
/** The reconnect interval of a worker. It divides the times above. */
const RECONNECT_MS = 500;
/** The share of blocked workers that disconnect, within this time. */
const LEAVING = 0.2;
const MAX_LEAVE_MS = 5_000;

/** An absolute expiry time follows the wall clock of the leader, within the tolerance of the log's clock. */
const EXPIRY_TOLERANCE_MS = 250;
const TTL_SECONDS = 1_000_000;

const BRISK: Pace = { waitsForReplies: true, pauseMs: random => 300 * randomFraction(random), timeoutMs: () => 15_000 };
/** For reads of whole queues, which have megabytes. */
const SLOW_PACE: Pace = { ...BRISK, pauseMs: () => 4_000 };

const WRITERS = 2;
const WORKERS = 10;

/** The share of jobs among the writes. With shards, jobs also fill the rest of the period, to meet moving slots. */
const JOBS = 0.15;

/** Timeout for unconfirmed jobs to return to their queues, in addition to the window. */
const REDELIVERY_BOUND_MS = 30_000;

export interface QueueWorkloadOptions {
  readonly db: 3 | 9;
  /** If set, an operator keeps resharding the keyspace between 1 and this many shards. */
  readonly shards?: number | undefined;
  /** The `redelivery-window`. With one, a job may come twice, but none may be lost. */
  readonly redeliveryWindowMs?: number | undefined;
}

/** What a run has checked. */
export interface QueueCounts {
  jobs: number;
  entries: number;
  expiryTimes: number;
}

/** Enough for an election and a few retransmissions of lost messages about blocked clients. */
const MAX_WAIT_MS = 6_000;
/** With a longer gap between two polls of a key, the node may have been unavailable in between. */
const MAX_GAP_MS = 1_000;

interface BlockedClient {
  readonly node: string;
  readonly keys: readonly string[];
  readonly description: string;
}

/**
 * An application on a strong keyspace: workers that block on several queues, bulk writes of every size, and idle
 * periods. Its histories are too large for a linearizability check, so an observer at each node checks invariants: no
 * client starves, no payload is corrupt, no job is delivered twice, and no expiry time moves. Clocks must be accurate.
 */
export class QueueWorkload implements Workload {
  /** Replicas compare their digests themselves. */
  readonly keys = [];
  readonly target: RaftTarget;
  readonly checker: Checker = {
    processEnded: ({ name }) => this.#disconnectFrom(name),
    checkConverged: () => this.#findOwedJobs(),
  };
  readonly slots = slotsOf(QUEUES);
  readonly counts: QueueCounts = { jobs: 0, entries: 0, expiryTimes: 0 };
  readonly #world: VirtualWorld;
  readonly #db: number;
  readonly #hasShards: boolean;
  readonly #windowMs: number;
  readonly #starvation: StarvationCheck;
  /** The latest connection of each worker. */
  readonly #connections = new Map<number, Connection>();
  readonly #jobs: JobLedger;
  /** The first expiry time that was read of each key. */
  readonly #expiryTimes = new Map<string, number>();

  constructor(world: VirtualWorld, { db, shards, redeliveryWindowMs = 0 }: QueueWorkloadOptions) {
    this.#world = world;
    this.#db = db;
    this.#hasShards = shards !== undefined;
    this.#windowMs = redeliveryWindowMs;
    this.#jobs = new JobLedger(world.report, redeliveryWindowMs);
    this.#starvation = new StarvationCheck(world.report);
    this.target = this.#hasShards ? new ShardedTarget(world) : new RaftTarget(world);
  }

  get clients(): number {
    return this.#world.nodes + WRITERS + WORKERS;
  }

  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const { nodes } = this.#world;
    const requests = new QueueRequests(random, `c${index}.`, this.#hasShards);
    if (index < nodes) return this.#observer(index, random);
    return index < nodes + WRITERS ? this.#writer(requests, random) : this.#worker(index, requests, random);
  }

  #writer(requests: QueueRequests, random: SeededRandom): Behaviour {
    const next = (): readonly Request[] => {
      const isActive = this.#world.time.nowMs % PERIOD_MS <= ACTIVE_MS;
      if (!isActive && !this.#hasShards) return [];
      const unset = EXPIRING.find(key => !this.#expiryTimes.has(key));
      if (unset !== undefined) return [request([['SET', unset, 'v', 'NX', 'EX', String(TTL_SECONDS)]])];
      if (isActive && !randomChance(random, JOBS)) return [request([requests.bulkWrite()])];
      const jobs = requests.jobs();
      return [request(jobs, () => this.#jobs.pushed(jobs.flatMap(([, , payload = '']) => labelOf(payload) ?? [])))];
    };
    return { db: this.#db, pace: BRISK, next };
  }

  #worker(index: number, requests: QueueRequests, random: SeededRandom): Behaviour {
    const { time } = this.#world;
    let busyUntilMs = RETURN_MS;
    const stayAway = (): void => {
      busyUntilMs = RETURN_MS + PERIOD_MS * Math.ceil((time.nowMs - RETURN_MS) / PERIOD_MS);
    };
    const leave = (connection: Connection): void => {
      stayAway();
      connection.close();
    };
    const next = (connection: Connection): readonly Request[] => {
      this.#jobs.stepped(index, connection, time.nowMs >= busyUntilMs);
      if (time.nowMs < busyUntilMs) return [];
      this.#connections.set(index, connection);
      const keys = requests.queuesOf(index);
      const command = ['BRPOP', ...keys, '0'];
      const description = `${connection.name}: ${command.join(' ')}`;
      const unblocked = this.#starvation.blocked({ node: connection.node, keys, description }, time.nowMs);
      // Disconnecting would confirm a job that is on its way to the worker.
      if (this.#windowMs === 0 && randomChance(random, LEAVING))
        time.in(randomLogUniform(random, MAX_LEAVE_MS), () => leave(connection));
      const taken = (reply: unknown): void => {
        if (this.#hasShards) busyUntilMs = time.nowMs + MAX_JOB_MS * randomFraction(random);
        else stayAway();
        const label = this.#checkPayload(String((reply as readonly Buffer[])[1]));
        this.#jobs.delivered(index, { label, connection, sinceMs: time.nowMs });
        this.counts.jobs++;
      };
      return [request([command], taken, unblocked)];
    };
    const pauseMs = (): number => RECONNECT_MS - (time.nowMs % RECONNECT_MS);
    return { db: this.#db, pace: { waitsForReplies: true, pauseMs, timeoutMs: () => Number.POSITIVE_INFINITY }, next };
  }

  /** Workers have no timeout. This simulates TCP keepalive, which detects a silently failed machine. */
  #disconnectFrom(node: string): void {
    this.#jobs.crashed(node, this.#world.time.nowMs);
    for (const connection of this.#connections.values()) if (connection.node === node) connection.close();
  }

  #observer(machine: number, random: SeededRandom): Behaviour {
    const { time } = this.#world;
    const next = ({ node }: Connection): readonly Request[] => [
      ...QUEUES.map(key =>
        request([['LLEN', key]], length => this.#starvation.polled(node, key, length !== 0, time.nowMs)),
      ),
      ...EXPIRING.map(key => request([['PEXPIRETIME', key]], atMs => this.#checkExpiry(key, atMs as number))),
      ...(randomChance(random, 0.05)
        ? [request([['XRANGE', STREAM, '-', '+']], found => this.#checkEntries(found))]
        : []),
    ];
    return { db: this.#db, pace: BRISK, machine, next };
  }

  #findOwedJobs(): void {
    const world = this.#world;
    const missing = new Set(this.#jobs.owed);
    if (missing.size === 0) return;
    const found = (jobs: unknown): void => {
      for (const job of jobs as readonly Buffer[]) missing.delete(this.#checkPayload(String(job)));
    };
    const next = (): readonly Request[] => QUEUES.map(key => request([['LRANGE', key, '0', '-1']], found));
    const reader = new SimClient(this.clients, world, { db: this.#db, pace: SLOW_PACE, next });
    reader.start();
    world.passUntil(() => missing.size === 0, this.#windowMs + REDELIVERY_BOUND_MS);
    reader.stop();
    if (missing.size > 0)
      world.report({
        kind: 'lost-write',
        what: `jobs ${[...missing].join(', ')} are neither confirmed nor in a queue`,
      });
  }

  #checkEntries(reply: unknown): void {
    const entries = reply as readonly (readonly [Buffer, readonly Buffer[]])[];
    const labels = new Set(entries.map(([, fields]) => this.#checkPayload(String(fields[1]))));
    if (labels.size < entries.length)
      this.#world.report({ kind: 'invented-value', what: `entries of ${STREAM} have the same payload` });
    this.counts.entries += entries.length;
  }

  /** @returns its label. */
  #checkPayload(found: string): string {
    const label = labelOf(found);
    if (label === undefined)
      this.#world.report({
        kind: 'invented-value',
        what: `no client has written ${JSON.stringify(found.slice(0, 40))}…`,
      });
    return label ?? '';
  }

  #checkExpiry(key: string, atMs: number): void {
    if (atMs < 0) return;
    const firstMs = this.#expiryTimes.get(key) ?? atMs;
    this.#expiryTimes.set(key, firstMs);
    this.counts.expiryTimes++;
    if (Math.abs(atMs - firstMs) > EXPIRY_TOLERANCE_MS)
      this.#world.report({ kind: 'moved-expiry', what: `the expiry time of ${key} has moved by ${atMs - firstMs} ms` });
  }
}

/** Checks that no client stays blocked while other clients keep seeing elements in one of its keys on the same node. */
class StarvationCheck {
  readonly #report: Report;
  /** When each client blocked. */
  readonly #blocked = new Map<BlockedClient, number>();
  /** By node and key: the first and last of an unbroken series of polls that found elements. */
  readonly #nonEmpty = new Map<string, { readonly firstMs: number; readonly lastMs: number }>();

  constructor(report: Report) {
    this.#report = report;
  }

  /** @returns a function to call when the client is unblocked or disconnects. */
  blocked(client: BlockedClient, nowMs: number): () => void {
    this.#blocked.set(client, nowMs);
    return () => void this.#blocked.delete(client);
  }

  /** Records a poll of whether the key has elements. */
  polled(node: string, key: string, hasElements: boolean, nowMs: number): void {
    const name = `${node} ${key}`;
    if (!hasElements) return void this.#nonEmpty.delete(name);
    const known = this.#nonEmpty.get(name);
    const firstMs = known !== undefined && nowMs - known.lastMs <= MAX_GAP_MS ? known.firstMs : nowMs;
    this.#nonEmpty.set(name, { firstMs, lastMs: nowMs });
    for (const [client, sinceMs] of this.#blocked) {
      const waitedMs = Math.round(nowMs - Math.max(firstMs, sinceMs));
      if (client.node !== node || !client.keys.includes(key) || waitedMs <= MAX_WAIT_MS) continue;
      const what = `${client.description} is still blocked at ${node}, although ${key} has had elements for ${waitedMs} ms`;
      this.#report({ kind: 'starved', what });
    }
  }
}
