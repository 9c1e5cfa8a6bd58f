import { randomChance, randomFraction, randomLogUniform } from '../../lib/random.ts';
import type { SeededRandom } from '../../lib/seeded-random.ts';
import type { Report } from '../violation.ts';
import type { Behaviour, Checker, Connection, Pace, Request, Workload } from '../workloads/workload.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { EXPIRING, labelOf, QUEUES, QueueRequests, request, STREAM } from './queue-requests.ts';
import { RaftTarget } from './raft-group.ts';

/** Writers are active in the first part of each period. In the rest, elections find an idle log. */
const PERIOD_MS = 16_000;
const ACTIVE_MS = 4_000;

/** Workers come back from their jobs together, this long after the start of a period, and find a backlog. */
const RETURN_MS = 5_000;
/** The reconnect interval of a worker. It divides the times above. */
const RECONNECT_MS = 500;
/** The share of blocked workers that disconnect, within this time. */
const LEAVING = 0.2;
const MAX_LEAVE_MS = 5_000;

/** An absolute expiry time follows the wall clock of the leader, within the tolerance of the log's clock. */
const EXPIRY_TOLERANCE_MS = 250;
const TTL_SECONDS = 1_000_000;

const BRISK: Pace = { waitsForReplies: true, pauseMs: random => 300 * randomFraction(random), timeoutMs: () => 15_000 };

const WRITERS = 2;
const WORKERS = 10;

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
  readonly checker: Checker = { processEnded: ({ name }) => this.#disconnectFrom(name), checkConverged: () => {} };
  readonly counts: QueueCounts = { jobs: 0, entries: 0, expiryTimes: 0 };
  readonly #world: VirtualWorld;
  readonly #db: number;
  readonly #starvation: StarvationCheck;
  /** The latest connection of each worker. */
  readonly #connections = new Map<number, Connection>();
  readonly #delivered = new Set<string>();
  /** The first expiry time that was read of each key. */
  readonly #expiryTimes = new Map<string, number>();

  constructor(world: VirtualWorld, db: number) {
    this.#world = world;
    this.#db = db;
    this.#starvation = new StarvationCheck(world.report);
    this.target = new RaftTarget(world);
  }

  get clients(): number {
    return this.#world.nodes + WRITERS + WORKERS;
  }

  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const { nodes } = this.#world;
    const requests = new QueueRequests(random, `c${index}.`);
    if (index < nodes) return this.#observer(index, random);
    return index < nodes + WRITERS ? this.#writer(requests, random) : this.#worker(index, requests, random);
  }

  #writer(requests: QueueRequests, random: SeededRandom): Behaviour {
    const next = (): readonly Request[] => {
      if (this.#world.time.nowMs % PERIOD_MS > ACTIVE_MS) return [];
      const unset = EXPIRING.find(key => !this.#expiryTimes.has(key));
      if (unset !== undefined) return [request([['SET', unset, 'v', 'NX', 'EX', String(TTL_SECONDS)]])];
      return [request(randomChance(random, 0.15) ? requests.jobs() : [requests.bulkWrite()])];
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
      if (time.nowMs < busyUntilMs) return [];
      this.#connections.set(index, connection);
      const keys = requests.queuesOf(index);
      const command = ['BRPOP', ...keys, '0'];
      const description = `${connection.name}: ${command.join(' ')}`;
      const unblocked = this.#starvation.blocked({ node: connection.node, keys, description }, time.nowMs);
      if (randomChance(random, LEAVING)) time.in(randomLogUniform(random, MAX_LEAVE_MS), () => leave(connection));
      const taken = (reply: unknown): void => {
        stayAway();
        this.#checkJob(String((reply as readonly Buffer[])[1]));
      };
      return [request([command], taken, unblocked)];
    };
    const pauseMs = (): number => RECONNECT_MS - (time.nowMs % RECONNECT_MS);
    return { db: this.#db, pace: { waitsForReplies: true, pauseMs, timeoutMs: () => Number.POSITIVE_INFINITY }, next };
  }

  /** Workers have no timeout. This simulates TCP keepalive, which detects a silently failed machine. */
  #disconnectFrom(node: string): void {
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

  #checkJob(found: string): void {
    const label = this.#checkPayload(found);
    if (this.#delivered.has(label)) this.#world.report({ kind: 'invented-value', what: `job ${label} came twice` });
    this.#delivered.add(label);
    this.counts.jobs++;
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
