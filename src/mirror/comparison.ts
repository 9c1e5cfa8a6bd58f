import type { Peer } from '../cluster/peers/peer.ts';
import { Polls, timeoutErrorOf } from '../cluster/peers/polls.ts';
import type { ConvergenceResult } from '../engine/database.ts';
import type { EngineHost } from '../engine-host/engine-host.ts';
import { firstOperationId } from '../engine-host/operation-id.ts';
import type { Clock } from '../lib/ports/clock.ts';
import { SLOT_COUNT } from '../protocol/redis/slots.ts';
import type { Gossip } from './gossip.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import type { SummaryVector } from './summary-vector.ts';

const TIMEOUT_MS = 5_000;

interface PendingSync {
  readonly untilMs: number;
  /** This node's summary vector when the sync was requested. */
  readonly summary: SummaryVector;
  /** Whether to wait only for reachable members. */
  readonly reachableOnly: boolean;
  readonly done: (unavailable?: string) => void;
}

/** Operator commands for a mirror keyspace: checks whether all members have converged, and forces a sync. */
export class Comparison {
  readonly #keyspace: MirrorKeyspace;
  readonly #host: EngineHost;
  readonly #gossip: Gossip;
  readonly #clock: Clock;
  readonly #polls: Polls<Uint32Array>;
  #syncs: PendingSync[] = [];

  constructor(keyspace: MirrorKeyspace, host: EngineHost, gossip: Gossip, clock: Clock) {
    this.#keyspace = keyspace;
    this.#host = host;
    this.#gossip = gossip;
    this.#clock = clock;
    this.#polls = new Polls({ clock, firstId: firstOperationId(host) });
  }

  /** Counts the slots whose keys, values or expiries differ between members. */
  converged(peers: readonly Peer[], done: (result: ConvergenceResult) => void): void {
    const own = this.#digests();
    const differing = new Set<number>();
    this.#polls.begin({
      members: peers.filter(({ isSelf }) => !isSelf),
      timeoutMs: TIMEOUT_MS,
      needsAllLinks: true,
      send: (peer, id) => this.#gossip.send(peer, { kind: 'compare', id }),
      onResponse: words => {
        for (let i = 0; i < words.length; i++) if (words[i] !== own[i]) differing.add(i >>> 1);
      },
      done: unavailable => done(unavailable === undefined ? { differing: differing.size } : { unavailable }),
    });
  }

  onCompare(from: Peer, id: number): void {
    this.#gossip.send(from, { kind: 'compared', id, words: this.#digests() });
  }

  onCompared(from: Peer, id: number, words: Uint32Array): void {
    this.#polls.receive(from, id, words);
  }

  /** Exchanges missing writes with all other members, or only the reachable ones. */
  sync(done: (unavailable?: string) => void, reachableOnly = false): void {
    const untilMs = this.#clock.monotonicMs() + TIMEOUT_MS;
    this.#syncs.push({ untilMs, summary: this.#keyspace.summary.copy(), reachableOnly, done });
  }

  tick(peers: readonly Peer[]): void {
    const nowMs = this.#clock.monotonicMs();
    this.#polls.tick();
    this.#syncs = this.#syncs.filter(sync => !this.#advance(sync, peers, nowMs));
  }

  /** @returns whether the sync has finished. */
  #advance({ summary, untilMs, reachableOnly, done }: PendingSync, peers: readonly Peer[], nowMs: number): boolean {
    const isAwaited = (peer: Peer): boolean => !peer.isSelf && (peer.isResponsive || !reachableOnly);
    const left = peers.filter(peer => isAwaited(peer) && !this.#gossip.has(peer, summary));
    const [next] = left;
    if (next === undefined) done();
    else if (nowMs >= untilMs) done(timeoutErrorOf(left, TIMEOUT_MS));
    else {
      this.#gossip.pullFrom(next);
      return false;
    }
    return true;
  }

  #digests(): Uint32Array {
    const words = new Uint32Array(2 * SLOT_COUNT);
    const { store } = this.#keyspace;
    const wallMs = this.#host.clock.wallMs();
    for (let slot = 0; slot < SLOT_COUNT; slot++)
      if (store.accounts.recordsIn(slot) > 0) words.set(store.digests.ofLive(slot, wallMs), 2 * slot);
    return words;
  }
}
