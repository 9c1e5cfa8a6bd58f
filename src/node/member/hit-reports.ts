import { z } from 'zod';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { Database } from '../../engine/database.ts';
import type { HitCounters } from '../../engine-host/eviction.ts';
import { evictionPolicyOf } from '../../engine-host/policy.ts';
import { bytes, db, type Parsed, parserOf } from '../../lib/message-schemas.ts';
import { usesHits } from '../../protocol/redis/eviction-policy.ts';
import { HitLog } from '../../storage/hit-log.ts';
import { END_OF_KEYS, hashAt, type ScanPosition, slotAt } from '../../storage/operations/key-page.ts';

/** A slot (u16) and a hash (u32). */
const HIT_BYTES = 6;

/** Keys that the sender's clients have read. `store` is an index into `HitCounters.stores`. */
const message = z.object({ db, store: db, keys: bytes.refine(({ length }) => length % HIT_BYTES === 0) });
export type HitMessage = Parsed<typeof message>;

export const parseHitMessage = parserOf(message);

/** With n members a node reports every n × 10 ms, which bounds the messages that it sends and receives. */
const INTERVAL_PER_MEMBER_MS = 10;

/**
 * Reports the hits of this node's clients to the other replicas that evict, which would otherwise take keys that are
 * only read here for unused. Reports are advisory, and may be lost. They start when a cache is half full.
 */
export class HitReports {
  readonly #send: (to: Peer, message: HitMessage) => void;
  /** The keyspaces whose stores log hits. */
  readonly #logging = new WeakSet<Database>();
  #nextMs = 0;

  constructor(send: (to: Peer, message: HitMessage) => void) {
    this.#send = send;
  }

  tick(nowMs: number, databases: ReadonlyMap<number, Database>, members: number): void {
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + members * INTERVAL_PER_MEMBER_MS;
    for (const database of databases.values()) {
      const { eviction, policy } = database;
      const isWanted = members > 1 && needsHits(database);
      if (isWanted) this.#logging.add(database);
      else if (!this.#logging.delete(database)) continue;
      for (const counters of eviction?.hitCounters ?? [])
        for (const [index, store] of counters.stores.entries()) {
          if (store === undefined) continue;
          store.hitLog = isWanted ? (store.hitLog ?? new HitLog()) : undefined;
          for (const [peer, positions] of byEvictor(counters, store.hitLog?.take() ?? []))
            this.#send(peer, { db: policy.db, store: index, keys: encode(positions) });
        }
    }
  }

  receive(databases: ReadonlyMap<number, Database>, { db, store: index, keys }: HitMessage): void {
    const stores = databases.get(db)?.eviction?.hitCounters.flatMap(each => each.stores[index] ?? []) ?? [];
    const input = Buffer.from(keys.buffer, keys.byteOffset, keys.length);
    for (let at = 0; at < input.length; at += HIT_BYTES) {
      const position = input.readUIntBE(at, HIT_BYTES);
      if (position < END_OF_KEYS) for (const store of stores) store.countRemoteHit(slotAt(position), hashAt(position));
    }
  }
}

function needsHits(database: Database): boolean {
  const { policy } = database;
  if (policy.maxMemoryBytes === 0 || !usesHits(evictionPolicyOf(policy))) return false;
  return database.size.usedBytes > policy.maxMemoryBytes / 2;
}

function byEvictor(
  counters: HitCounters,
  positions: readonly ScanPosition[],
): ReadonlyMap<Peer, readonly ScanPosition[]> {
  const lists = new Map<Peer, ScanPosition[]>();
  for (const position of positions) {
    for (const peer of counters.evictorsOf(slotAt(position))) {
      if (peer.isSelf || !peer.reachable) continue;
      lists.getOrInsertComputed(peer, () => []).push(position);
    }
  }
  return lists;
}

function encode(positions: readonly ScanPosition[]): Buffer {
  const out = Buffer.allocUnsafe(HIT_BYTES * positions.length);
  for (const [i, position] of positions.entries()) out.writeUIntBE(position, HIT_BYTES * i, HIT_BYTES);
  return out;
}
