import type { Peer } from '../../cluster/peers/peer.ts';
import type { Tracking } from '../../commands/ports/clients.ts';
import type { Connection, TrackingOptions } from '../../commands/ports/connection.ts';
import type { Database } from '../../engine/database.ts';
import type { OriginOf } from '../../engine-host/keyspace-events.ts';
import { totalLength } from '../../lib/sum.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { KeyWatcher } from '../../storage/observers.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { HeldMessages } from '../pubsub/held-messages.ts';
import { Feed, type FeedPorts, type FeedSession } from './feed.ts';
import { TrackingClients } from './tracking-clients.ts';

export interface TrackingPorts extends FeedPorts {
  readonly workingMemory: WorkingMemory;
  readonly held: HeldMessages;
  readonly originOf: OriginOf;
  cluster(): Cluster | undefined;
}

/** How often clients flush their caches while this node's replicas may be stale. */
const FLUSH_INTERVAL_MS = 1_000;

/** A feed item: database u8 · writer's id f64 · key. */
const KEY_AT = 9;
/** The memory overhead of a held item. */
const ITEM_BYTES = 128;
/** In `HeldMessages`. No publisher has this lane. */
const LANE = -1;

/**
 * Cluster-wide `CLIENT TRACKING`. Changes are reported by the replicas, not by the writer's node: a client that rereads
 * a key must either see the new value or get another invalidation.
 *
 * A node that holds a key observes changes in its own store. Other nodes are notified by every replica, and hold that
 * until all replicas that they read from have the change. Whenever either may have failed, clients are told to flush their caches: when a link breaks, a feed has a gap or the ring changes,
 * and every second while this node lags.
 */
export class KeyTracking implements Tracking {
  readonly clients: TrackingClients;
  readonly feed: Feed;
  /** The client whose command is running, if it tracks keys; otherwise 0. */
  runningId = 0;
  readonly #ports: TrackingPorts;
  readonly #sessions: ReadonlyMap<number, FeedSession>;
  #isWatching = false;
  #nextFlushMs = 0;

  constructor(ports: TrackingPorts, sessions: ReadonlyMap<number, FeedSession>) {
    this.#ports = ports;
    this.#sessions = sessions;
    this.clients = new TrackingClients(sessions, ports.workingMemory);
    this.feed = new Feed('changes', ports, {
      isListening: () => this.clients.size > 0,
      take: (items, from, causes) => {
        const invalidate = (): void => {
          for (const item of items)
            if (item.length >= KEY_AT) this.clients.changed(item[0]!, item.subarray(KEY_AT), item.readDoubleBE(1));
        };
        if (causes === undefined) invalidate();
        else ports.held.add(from, LANE, causes, totalLength(items) + ITEM_BYTES * items.length, invalidate);
      },
      causesOf: items => this.#causesOf(items),
      gap: () => this.clients.changedAll(),
      listenersChanged: () => this.#watchIfWanted(),
    });
  }

  get maxKeys(): number {
    return this.clients.keys.maxKeys;
  }

  set maxKeys(count: number) {
    this.clients.keys.maxKeys = count;
  }

  begin({ id }: Connection, options: TrackingOptions, done: (error?: string) => void): void {
    const begin = (): void => {
      const session = this.#sessions.get(id);
      if (session !== undefined) this.clients.add(session, options);
      this.#watchIfWanted();
      done();
    };
    if (this.clients.size > 0) begin();
    else this.feed.listen(begin);
  }

  end({ id }: Connection): void {
    const session = this.#sessions.get(id);
    if (session !== undefined) this.clients.remove(session);
    if (session?.connection.isClosed && session.account.unsentBytes > 0) this.clients.messagesLost(id);
    this.#watchIfWanted();
  }

  hasClient(id: number): boolean {
    return this.#sessions.has(id);
  }

  #causesOf(items: readonly Buffer[]): Buffer | undefined {
    if (!this.#ports.held.isInUse) return undefined;
    const causes = [...Map.groupBy(items, item => item[0]!)].flatMap(([db, ofDb]) => {
      const slots = new Set(ofDb.map(item => slotOf(item.subarray(KEY_AT))));
      return this.#ports.originOf(db, [...slots])?.causesFor(this) ?? [];
    });
    return causes.length === 0 ? undefined : Buffer.concat(causes);
  }

  /** Stores report their changes only while some node needs them. */
  #watchIfWanted(): void {
    const isWanted = this.clients.size > 0 || this.feed.hasListeners;
    if (isWanted === this.#isWatching) return;
    this.#isWatching = isWanted;
    for (const database of this.#ports.cluster()!.databases.values())
      database.watch(isWanted ? this.#watcherOf(database) : undefined);
  }

  #watcherOf(database: Database): KeyWatcher {
    const isEverywhere = (): boolean => database.replicaCount >= this.#ports.cluster()!.peers.length;
    return {
      changed: (slot, bytes, writerId = this.runningId, dbIndex = 0) => {
        const db = database.policy.db + dbIndex;
        const key = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
        if (this.clients.size > 0) this.clients.changed(db, key, writerId);
        if (!this.feed.hasListeners || isEverywhere()) return;
        const replicas = database.replicasOf(slot);
        this.feed.add(
          () => itemOf(db, writerId, key),
          peer => !replicas.includes(peer),
        );
      },
      changedAll: () => {
        this.clients.changedAll();
        if (!isEverywhere()) this.feed.add(() => undefined);
      },
    };
  }

  /** This node may be partitioned off, and would then miss further changes. */
  linkDown(peer: Peer): void {
    this.feed.linkDown(peer);
    this.clients.changedAll();
  }

  tick(): void {
    this.feed.tick();
    if (this.clients.size === 0) return;
    this.clients.keys.dropIterator();
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs < this.#nextFlushMs || !this.#lags()) return;
    this.#nextFlushMs = nowMs + FLUSH_INTERVAL_MS;
    this.clients.changedAll();
  }

  #lags(): boolean {
    const { rebuildingSlots, databases } = this.#ports.cluster()!;
    return (
      rebuildingSlots > 0 ||
      [...databases.values()].some(each => each.durability.refusal !== undefined || each.commands?.lags)
    );
  }
}

function itemOf(db: number, writerId: number, key: Buffer): Buffer {
  const item = Buffer.allocUnsafe(KEY_AT + key.length);
  item[0] = db;
  item.writeDoubleBE(writerId, 1);
  key.copy(item, KEY_AT);
  return item;
}
