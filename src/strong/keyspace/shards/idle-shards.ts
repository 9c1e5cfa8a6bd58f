import type { Peer } from '../../../cluster/peers/peer.ts';
import type { EngineHost } from '../../../engine-host/engine-host.ts';
import { ROOT_SHARD } from '../../machine/shards/shard-map.ts';
import { TICK_MS } from '../../member/group.ts';
import { encodeStrong, type IdleShard } from '../../member/messages.ts';
import type { ShardSet } from './shard-set.ts';

/** About a third of the election timeout. */
const HEARTBEAT_MS = 170;
/** A node that shares no quiescent shard with this one gets every nth heartbeat, about as often as it would get polls. */
const OBSERVER_EVERY = 3;
/** A leader resumes the shards of a voter that it has not heard for this long. */
const SILENCE_MS = 1_000;

/**
 * Keeps a keyspace's quiescent shards (`Quiescence`) alive, with one heartbeat for each pair of nodes. It lists the
 * quiescent shards that the sender leads. The root shard never quiesces.
 */
export class IdleShards {
  readonly #shards: ShardSet;
  readonly #db: number;
  readonly #host: EngineHost;
  readonly #heardMs = new WeakMap<Peer, number>();
  #nextTickMs = 0;
  #nextHeartbeatMs = 0;
  #ticks = 0;
  #heartbeats = 0;

  constructor(shards: ShardSet, db: number, host: EngineHost) {
    this.#shards = shards;
    this.#db = db;
    this.#host = host;
  }

  tick(): void {
    const { all } = this.#shards;
    if (all.length === 1) return;
    const nowMs = this.#host.clock.monotonicMs();
    if (nowMs < this.#nextTickMs) return;
    this.#nextTickMs = nowMs + TICK_MS;
    for (const { quiescence } of all) quiescence.tick(nowMs);
    // They take turns, so that together they do as much background work as one shard with all their keys.
    const due = all[this.#ticks++ % all.length]!;
    if (due.quiescence.isQuiescent) due.maintain();
    if (nowMs >= this.#nextHeartbeatMs) this.#sendHeartbeats(nowMs);
  }

  #sendHeartbeats(nowMs: number): void {
    this.#nextHeartbeatMs = nowMs + HEARTBEAT_MS;
    const isSilent = (voter: Peer, sinceMs: number): boolean =>
      nowMs - Math.max(sinceMs, this.#heardMs.get(voter) ?? sinceMs) >= SILENCE_MS;
    const shards: IdleShard[] = [];
    const partners = new Set<Peer>();
    for (const { id, quiescence } of this.#shards.all) {
      const group = id === ROOT_SHARD ? undefined : quiescence.lead(nowMs, isSilent);
      if (group !== undefined) shards.push({ id, group });
      for (const partner of quiescence.partners) partners.add(partner);
    }
    const isForAll = shards.length > 0 && this.#heartbeats++ % OBSERVER_EVERY === 0;
    for (const peer of this.#shards.peers())
      if (isForAll || partners.has(peer)) this.#host.send(peer, encodeStrong(this.#db, { type: 'idle', shards }));
  }

  receive(from: Peer, shards: readonly IdleShard[]): void {
    const nowMs = this.#host.clock.monotonicMs();
    this.#heardMs.set(from, nowMs);
    for (const { id, group } of shards)
      if (this.#shards.get(id)?.quiescence.follow(from, group, nowMs) === false)
        this.#host.send(from, encodeStrong(this.#db, { type: 'resume' }, id));
  }
}
