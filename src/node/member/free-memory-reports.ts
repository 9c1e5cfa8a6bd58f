import { NUMBER_LIMIT, type SwimMessage } from '../../cluster/failure-detector/swim-messages.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { NodeDisk } from '../persistence/node-disk.ts';

/** Returns false if the message was certainly not sent. */
type Send = (to: Peer, message: SwimMessage) => boolean;

/** With n members a node reports at most every n ms, so it sends at most 1,000 reports per second. */
const INTERVAL_PER_MEMBER_MS = 1;

/**
 * Reports this node's free memory below `maxmemory` to the other members, which then reject writes that would not fit
 * here. Records that other replicas have acknowledged are replicated regardless, or replicas would diverge forever. So
 * the limit is exceeded by whatever arrives before the report does.
 *
 * A report is sent when a keyspace's free memory has changed by an eighth, and when a link comes up. It is a `gossip`
 * message without rumors. A node without a limit reports nothing.
 *
 * The room on the node's disk is reported in the same way.
 */
export class FreeMemoryReports {
  readonly #cluster: Pick<Cluster, 'self' | 'peers' | 'databases'>;
  readonly #disk: Pick<NodeDisk, 'roomBytes' | 'space'> | undefined;
  readonly #send: Send;
  /** The last report, by database number. */
  #reported: ReadonlyMap<number, number> = new Map();
  #reportedDiskBytes = Number.POSITIVE_INFINITY;
  #reportedRewriteBytes = Number.POSITIVE_INFINITY;
  /** A member that was down may still assume a limit that `CONFIG SET` has lifted. */
  #hasHadLimit = false;
  #nextMs = 0;

  constructor(
    cluster: Pick<Cluster, 'self' | 'peers' | 'databases'>,
    disk: Pick<NodeDisk, 'roomBytes' | 'space'> | undefined,
    send: Send,
  ) {
    this.#disk = disk;
    this.#cluster = cluster;
    this.#send = send;
  }

  tick(nowMs: number): void {
    const diskBytes = this.#diskBytes;
    this.#cluster.self.diskRoomBytes = diskBytes;
    if (nowMs < this.#nextMs) return;
    const { peers } = this.#cluster;
    this.#nextMs = nowMs + peers.length * INTERVAL_PER_MEMBER_MS;
    const free = this.#measure();
    const isLimitGone = free.size < this.#reported.size;
    const rewriteBytes = this.#rewriteBytes;
    const hasDiskChanged =
      hasChanged(this.#reportedDiskBytes, diskBytes) || hasChanged(this.#reportedRewriteBytes, rewriteBytes);
    if (!isLimitGone && !hasDiskChanged && ![...free].some(([db, bytes]) => hasChanged(this.#reported.get(db), bytes)))
      return;
    this.#hasHadLimit = true;
    const message = reportOf(free, diskBytes, rewriteBytes);
    const areSent = peers.filter(({ isSelf, linked }) => linked && !isSelf).map(peer => this.#send(peer, message));
    if (!areSent.every(Boolean)) return;
    this.#reported = free;
    this.#reportedDiskBytes = diskBytes;
    this.#reportedRewriteBytes = rewriteBytes;
  }

  linkUp(peer: Peer): void {
    const free = this.#measure();
    if (free.size > 0 || this.#hasHadLimit) this.#send(peer, reportOf(free, this.#diskBytes, this.#rewriteBytes));
  }

  get #diskBytes(): number {
    return this.#disk?.roomBytes ?? Number.POSITIVE_INFINITY;
  }

  get #rewriteBytes(): number {
    return this.#disk?.space.rewriteBytes ?? Number.POSITIVE_INFINITY;
  }

  /** The free bytes of each keyspace that has a limit. Memory that eviction can free counts as free. */
  #measure(): ReadonlyMap<number, number> {
    const free = new Map<number, number>();
    for (const [db, database] of this.#cluster.databases) {
      const { maxMemoryBytes } = database.policy;
      if (maxMemoryBytes === 0) continue;
      const { refusal, hasBufferSpace } = database.durability;
      // Such a replica takes no writes, and no deletions either. Like one that is down, it must not block the others.
      const isStuck = refusal !== undefined && !hasBufferSpace;
      const keptBytes =
        isStuck || database.eviction?.canEvict ? 0 : (database.commands?.keptBytes ?? database.size.usedBytes);
      free.set(db, Math.max(0, maxMemoryBytes - keptBytes));
    }
    return free;
  }
}

function reportOf(free: ReadonlyMap<number, number>, disk: number, rewrite: number): SwimMessage {
  return {
    type: 'gossip',
    rumours: [],
    room: [...free],
    ...(disk < NUMBER_LIMIT && { disk }),
    ...(rewrite < NUMBER_LIMIT && { rewrite }),
  };
}

function hasChanged(before: number | undefined, bytes: number): boolean {
  return before === undefined || bytes < (7 / 8) * before || bytes > (9 / 8) * before;
}
