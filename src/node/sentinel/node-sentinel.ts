import type { Peer } from '../../cluster/peers/peer.ts';
import type { Membership, Sentinel, ServerNode } from '../../commands/ports/cluster.ts';
import type { StrongDatabase } from '../../engine/database.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress } from '../../lib/ports/outbox.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { NodeOptions } from '../options/node-options.ts';
import type { Session } from '../sessions/session.ts';
import { reachesMajority } from '../sessions/user-changes.ts';

const SWITCH_MASTER = Buffer.from('+switch-master');

/** Clients choose their names for the master, so these are limited in number and length. */
const MAX_NAMES = 64;
const VALID_NAME = /^[!-~]{1,256}$/;

/**
 * Publishes `+switch-master`. Like a Redis Sentinel, each node notifies only its own subscribers. Clients ignore
 * messages about other master names, so there is one message for each name in use.
 */
class MasterAnnouncer {
  readonly #configuredName: string;
  readonly #publish: (channel: Buffer, payload: Buffer) => void;
  /** The other names that clients have queried, the least recent first. */
  readonly #queriedNames = new Set<string>();
  #announced: BusAddress | undefined;

  constructor(configuredName: string, publish: (channel: Buffer, payload: Buffer) => void) {
    this.#configuredName = configuredName;
    this.#publish = publish;
  }

  addName(name: string): void {
    if (name === this.#configuredName || !VALID_NAME.test(name)) return;
    const names = this.#queriedNames;
    names.delete(name);
    if (names.add(name).size > MAX_NAMES) names.delete(names.values().next().value!);
  }

  /** Publishes the master's address if it has changed. */
  update(master: BusAddress): void {
    const before = this.#announced;
    this.#announced = master;
    if (before === undefined || (before.host === master.host && before.port === master.port)) return;
    for (const name of [this.#configuredName, ...this.#queriedNames])
      this.#publish(SWITCH_MASTER, Buffer.from(`${name} ${before.host} ${before.port} ${master.host} ${master.port}`));
  }
}

/**
 * Detects that this node is cut off from a Raft group: it has reached neither a leader nor a majority of the voters for
 * the whole timeout. An election, however slow, does not count, because the voters still reach each other.
 */
class CutOffDetector {
  readonly #timeoutMs: number;
  #connectedMs: number | undefined;
  /** Why this node is cut off; undefined if it is not. */
  reason: string | undefined;

  /** @param timeoutMs 0 for never. */
  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs || Number.POSITIVE_INFINITY;
  }

  sawLeader(nowMs: number): void {
    this.#connectedMs = nowMs;
    this.reason = undefined;
  }

  /** A voter counts even without a direct link, if the failure detector reaches it through another node. */
  sawNoLeader(voters: readonly Peer[], nowMs: number): void {
    const reached = voters.filter(({ alive, suspect }) => alive && !suspect).length;
    if (this.#connectedMs === undefined || 2 * reached > voters.length) this.#connectedMs = nowMs;
    const isCutOff = nowMs - this.#connectedMs >= this.#timeoutMs;
    this.reason = isCutOff
      ? `this node is cut off from the majority: ${reached} of ${voters.length} voters reachable`
      : undefined;
  }
}

export interface SentinelHost {
  readonly clock: Clock;
  readonly log: Log;
  cluster(): Cluster | undefined;
  membership(): Membership;
  /** The member's address for clients, as it has gossiped it. */
  addressOf(peer: Peer): BusAddress | undefined;
  sessions(): Iterable<Session>;
  /** Delivers a message to the subscribers of this node only. */
  publish(channel: Buffer, payload: Buffer): void;
}

/** How long after the loss of the leader queries wait for the next one. It covers a split vote. */
const ELECTION_MS = 2_000;

/**
 * Directs clients to a node that can serve them, as Redis Sentinel does. Every node accepts all commands, but clients
 * require all sentinels to name the same master. That is the Raft leader of the default keyspace, or else of the first
 * strong one. Without a leader it is the reachable member with the smallest name.
 *
 * A node that is cut off from the leader's majority closes the connections to that keyspace. What follows depends on
 * whether it has other keyspaces, which it may still serve (decision 0033):
 * - If not, it refuses clients and names no master until it is connected again.
 * - If so, it cannot know which keyspace a querying client wants, or whether the other nodes are running. It names no
 *   master for `cut-off-timeout`, so that the disconnected clients query the other nodes, and then names one again.
 *   Clients of the strong keyspace that return as a result are disconnected again.
 */
export class NodeSentinel implements Sentinel {
  readonly masterName: string;
  readonly db: number | undefined;
  refusal: string | undefined;
  readonly #host: SentinelHost;
  readonly #isAllStrong: boolean;
  readonly #isDefaultStrong: boolean;
  readonly #timeoutMs: number;
  readonly #detector: CutOffDetector;
  readonly #announcer: MasterAnnouncer;
  /** The last master that the majority agreed on, and when this node last confirmed it. */
  #agreed: Peer | undefined;
  #agreedMs = Number.NEGATIVE_INFINITY;
  /** Queries that wait for an election. `pending-limit` bounds them per client. */
  #waiting: ((master: ServerNode | undefined) => void)[] = [];
  /** When this node last closed connections during the current partition. */
  #evictedMs = Number.NEGATIVE_INFINITY;
  /** Whether this node has named a master since it last looked for connections to close. */
  #mayHaveAttracted = false;

  constructor(options: NodeOptions, host: SentinelHost) {
    const strong = options.keyspaces.filter(({ policy }) => policy === 'strong');
    const byDefault = keyspaceWith(strong, options.defaultKeyspace);
    this.masterName = options.masterName;
    this.#host = host;
    this.#isAllStrong = strong.length === options.keyspaces.length;
    this.#isDefaultStrong = byDefault !== undefined;
    this.db = (byDefault ?? strong[0])?.db;
    this.#timeoutMs = options.cutOffTimeoutMs;
    this.#detector = new CutOffDetector(options.cutOffTimeoutMs);
    this.#announcer = new MasterAnnouncer(options.masterName, host.publish);
  }

  /** Why load balancers should avoid this node: it is cut off, and the keyspace of new connections needs a leader. */
  get unreadyReason(): string | undefined {
    return this.#isDefaultStrong ? this.#detector.reason : undefined;
  }

  get abstention(): string | undefined {
    const hasJustEvicted = this.#host.clock.monotonicMs() - this.#evictedMs < this.#timeoutMs;
    return hasJustEvicted ? this.#detector.reason : this.refusal;
  }

  findMaster(name: string, done: (master: ServerNode | undefined) => void): void {
    this.#announcer.addName(name);
    this.tick();
    if (this.#awaitsElection) this.#waiting.push(done);
    else done(this.#nameMaster());
  }

  tick(): void {
    const cluster = this.#host.cluster();
    if (cluster === undefined) return;
    const nowMs = this.#host.clock.monotonicMs();
    const database = this.db === undefined ? undefined : (cluster.databases.get(this.db) as StrongDatabase);
    const master = agreedMaster(cluster, database);
    if (master !== undefined) this.#confirm(master, nowMs);
    if (database !== undefined) this.#checkCutOff(cluster, database, master !== undefined, nowMs);
    if (this.#waiting.length === 0 || this.#awaitsElection) return;
    for (const done of this.#waiting.splice(0)) done(this.#nameMaster());
  }

  #confirm(master: Peer, nowMs: number): void {
    this.#agreed = master;
    this.#agreedMs = nowMs;
    const address = this.#host.addressOf(master);
    if (address !== undefined) this.#announcer.update(address);
  }

  /**
   * An interim master would make clients switch twice, and some then abort their commands in flight. But keyspaces
   * without a leader must not wait for an election.
   */
  get #awaitsElection(): boolean {
    if (!this.#isAllStrong || this.#agreed === undefined || isUsable(this.#agreed)) return false;
    return this.#host.clock.monotonicMs() - this.#agreedMs < ELECTION_MS;
  }

  #nameMaster(): ServerNode | undefined {
    const cluster = this.#host.cluster();
    if (cluster === undefined) return this.#host.membership().self;
    if (this.abstention !== undefined) return undefined;
    this.#mayHaveAttracted = true;
    const isValid = this.#agreed !== undefined && isUsable(this.#agreed) && cluster.peers.includes(this.#agreed);
    return this.#describe(isValid ? this.#agreed! : firstReachable(cluster));
  }

  #describe(peer: Peer): ServerNode {
    const membership = this.#host.membership();
    return membership.nodes(this.db ?? 0).find(({ name }) => name === peer.name) ?? membership.self;
  }

  #checkCutOff(cluster: Cluster, database: StrongDatabase, hasLeader: boolean, nowMs: number): void {
    const wasCutOff = this.#detector.reason !== undefined;
    if (hasLeader) this.#detector.sawLeader(nowMs);
    else this.#detector.sawNoLeader(votersOf(cluster, database), nowMs);
    const { reason } = this.#detector;
    if (this.#isAllStrong) this.refusal = reason;
    if (reason === undefined) {
      this.#evictedMs = Number.NEGATIVE_INFINITY;
      if (wasCutOff) this.#host.log.info('no longer cut off from the majority of a strong keyspace', { db: this.db! });
    } else if (!wasCutOff) {
      const clients = this.#evict(database, nowMs);
      this.#host.log.warn('cut off from the majority of a strong keyspace: disconnected its clients', {
        db: this.db!,
        clients,
      });
    } else if (this.#mayHaveAttracted && nowMs - this.#evictedMs >= 2 * this.#timeoutMs) {
      this.#evict(database, nowMs);
    }
  }

  /** Closes the connections to the keyspace, as a crash would, except those of operators. @returns their number. */
  #evict(database: StrongDatabase, nowMs: number): number {
    const evicted = [...this.#host.sessions()].filter(
      ({ connection, recorder }) => connection.selected.firstDb === this.db && !recorder.latency?.command.isOperational,
    );
    for (const session of evicted) session.kick();
    // The clients will repeat their writes on another node. A queued one must not overwrite later ones after the partition.
    database.commands.abortRequests();
    this.#mayHaveAttracted = false;
    if (evicted.length > 0) this.#evictedMs = nowMs;
    return evicted.length;
  }
}

/** The master that all nodes of the majority name; undefined if this node knows of none. */
function agreedMaster(cluster: Cluster, database: StrongDatabase | undefined): Peer | undefined {
  if (database === undefined) return reachesMajority(cluster.peers) ? firstReachable(cluster) : undefined;
  const { reachableLeader } = database.commands;
  return reachableLeader === undefined ? undefined : cluster.peerOf(reachableLeader);
}

/** A suspected node still counts: it usually refutes the suspicion, and a change of master costs reconnections. */
function isUsable({ linked, alive }: Peer): boolean {
  return linked && alive;
}

function firstReachable({ peers, self }: Cluster): Peer {
  return peers.filter(isUsable).reduce((first, peer) => (peer.name < first.name ? peer : first), self);
}

/** A node that has never heard from a leader knows no voters. Any member may be one, as with shards. */
function votersOf(cluster: Cluster, database: StrongDatabase): readonly Peer[] {
  const voters = database.replicasOf(0);
  return voters.length > 0 && database.describe().shards === undefined ? voters : cluster.peers;
}
