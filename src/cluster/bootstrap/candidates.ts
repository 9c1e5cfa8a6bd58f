import type { BusAddress, NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import { compareNames, MAX_MEMBERS } from '../topology/cluster.ts';
import type { RegionLimit } from '../topology/region-rules.ts';
import type { CandidateAddress } from './bootstrap-messages.ts';
import type { DatasetOffer } from './initial-dataset.ts';

/** The latest process of a peer that has had a link to or from this node. */
export interface Candidate {
  identity: PeerIdentity;
  /** The outgoing link is up. */
  linked: boolean;
  /** When to stop dialling the peer if there is still no link. Only a node that has a cluster gives up. */
  dialUntilMs: number;
  /** When the last `hello` arrived from this process; undefined before the first. */
  lastHelloMs: number | undefined;
  /** The peer's keyspaces differ from this node's, so the two cannot bootstrap a cluster together. */
  hasOtherKeyspaces: boolean;
  /** The offer in the peer's last `hello`. */
  datasetOffer: DatasetOffer | undefined;
  /** The limit in the peer's last `hello`. */
  regionLimit: RegionLimit | undefined;
  hasCluster: boolean;
  /** The peer's cluster has refused to admit this node. */
  refused: boolean;
  /** The nonce of the peer's last `hello`, while it waits for admission to this node's cluster. */
  waitingNonce: string | undefined;
  /** When the peer was last sent a `hello`. */
  greetedMs: number;
  /** The version of the candidate list when the link last came up. */
  linkedAt: number;
  /** The list version last sent to the peer, and when it was last sent the full list. */
  listSent: number;
  listSentMs: number;
}

/** The `hello` interval, and the time per candidate by which it grows in a large set. */
const HELLO_MS = 500;
const HELLO_SPACING_MS = 100;
/** The maximum `hello` interval towards the likely proposer and towards cluster members. */
const MAX_AWAITED_HELLO_MS = 1_000;
/** The retry interval after a refusal. */
const REFUSED_HELLO_MS = 10_000;
/** The interval for resending the full candidate list, and the time per candidate by which it grows. */
const LIST_MS = 2_000;
const LIST_SPACING_MS = 200;
/**
 * A candidate that has been neither heard nor mentioned for this long no longer delays the bootstrap. In a large set
 * the limit grows by `FRESH_SPACING_MS` per candidate.
 */
const FRESH_MS = 5_000;
const FRESH_SPACING_MS = 150;

interface Rumored {
  readonly address: BusAddress;
  readonly heardMs: number;
}

/** Peer discovery before bootstrap: the peers met on links, and those that other candidates have mentioned. */
export class Candidates {
  readonly #self: PeerIdentity;
  readonly #known = new Map<NodeName, Candidate>();
  readonly #rumored = new Map<NodeName, Rumored>();
  #version = 1;
  #linked = 0;

  constructor(self: PeerIdentity) {
    this.#self = self;
  }

  /** Incremented for each new entry of `addresses`. */
  get version(): number {
    return this.#version;
  }

  /** The linked candidates that are due a `hello`. */
  toGreet(nowMs: number): Candidate[] {
    const linked = [...this.#known.values()].filter(candidate => candidate.linked);
    const proposer = linked.reduce<Candidate | undefined>(
      (first, other) => (first === undefined || other.identity.name < first.identity.name ? other : first),
      undefined,
    );
    return linked.filter(candidate => {
      const isAwaited = candidate === proposer || candidate.hasCluster;
      const intervalMs = candidate.refused ? REFUSED_HELLO_MS : this.#helloMs(isAwaited);
      return nowMs - candidate.greetedMs >= intervalMs;
    });
  }

  #helloMs(isAwaited: boolean): number {
    const intervalMs = Math.max(HELLO_MS, this.#linked * HELLO_SPACING_MS);
    return isAwaited ? Math.min(MAX_AWAITED_HELLO_MS, intervalMs) : intervalMs;
  }

  /** The interval at which each candidate gets the full list. */
  get listMs(): number {
    return Math.max(LIST_MS, this.#linked * LIST_SPACING_MS);
  }

  all(): Iterable<Candidate> {
    return this.#known.values();
  }

  of(name: NodeName): Candidate | undefined {
    return this.#known.get(name);
  }

  /** Records a link to or from a peer. If the peer has restarted, the state of its earlier process is discarded. */
  meet(identity: PeerIdentity): Candidate | undefined {
    if (identity.name === this.#self.name) return undefined;
    const known = this.#known.get(identity.name);
    if (known !== undefined && known.identity.actor === identity.actor) {
      known.identity = identity;
      known.hasCluster ||= identity.clusterId !== '';
      return known;
    }
    if (known === undefined && this.#known.size >= MAX_MEMBERS && !this.#evictOne()) return undefined;
    const candidate: Candidate = {
      identity,
      linked: false,
      dialUntilMs: 0,
      lastHelloMs: undefined,
      hasOtherKeyspaces: false,
      datasetOffer: undefined,
      regionLimit: undefined,
      hasCluster: identity.clusterId !== '',
      refused: false,
      waitingNonce: undefined,
      greetedMs: Number.NEGATIVE_INFINITY,
      linkedAt: 0,
      listSent: 0,
      listSentMs: 0,
    };
    if (known?.linked) this.#linked--;
    this.#known.set(identity.name, candidate);
    return candidate;
  }

  /** Evicts the oldest unlinked peer. A new link adds it again. */
  #evictOne(): boolean {
    for (const [name, { linked }] of this.#known) if (!linked) return this.#known.delete(name);
    return false;
  }

  setLinked(name: NodeName, linked: boolean): void {
    const candidate = this.#known.get(name);
    if (candidate === undefined || candidate.linked === linked) return;
    candidate.linked = linked;
    this.#linked += linked ? 1 : -1;
    candidate.greetedMs = Number.NEGATIVE_INFINITY;
    candidate.listSent = 0;
    if (linked) candidate.linkedAt = ++this.#version;
  }

  /** Records a peer that another candidate has mentioned. @returns whether the address is new and should be dialled. */
  addRumored([name, host, port]: CandidateAddress, nowMs: number): boolean {
    if (name === this.#self.name || this.#known.get(name)?.linked) return false;
    const known = this.#rumored.get(name);
    if (known === undefined && this.#rumored.size >= MAX_MEMBERS) return false;
    this.#rumored.set(name, { address: { host, port }, heardMs: nowMs });
    return known?.address.host !== host || known.address.port !== port;
  }

  /** Discards the candidates that were only mentioned by others. @returns their addresses. */
  dropRumored(): BusAddress[] {
    if (this.#rumored.size === 0) return [];
    const unmet = [...this.#rumored].filter(([name]) => !this.#known.has(name));
    this.#rumored.clear();
    return unmet.map(([, { address }]) => address);
  }

  /** The addresses to pass on: candidates whose links came up after list version `after`. */
  addresses(after: number): CandidateAddress[] {
    const linked = [...this.#known.values()].filter(
      candidate => candidate.linked && !candidate.hasCluster && candidate.linkedAt > after,
    );
    return linked.map(({ identity: { name, bus } }) => [name, bus.host, bus.port]);
  }

  /** The candidates with links in both directions, sorted by name, without this node. */
  ready(nowMs: number): Candidate[] {
    return [...this.#known.values()]
      .filter(
        ({ linked, lastHelloMs, hasCluster, hasOtherKeyspaces }) =>
          linked && !hasCluster && !hasOtherKeyspaces && this.#isFresh(lastHelloMs, nowMs),
      )
      .sort((a, b) => compareNames(a.identity.name, b.identity.name));
  }

  /** The candidates that seem to be alive, ready or not. */
  present(nowMs: number): NodeName[] {
    return [...this.#known.values()]
      .filter(
        ({ linked, lastHelloMs, hasCluster, hasOtherKeyspaces }) =>
          !hasCluster && !hasOtherKeyspaces && (linked || this.#isFresh(lastHelloMs, nowMs)),
      )
      .map(({ identity }) => identity.name);
  }

  /** Whether some candidate seems alive but is not ready yet. */
  awaitsOthers(nowMs: number): boolean {
    if (this.present(nowMs).length > this.ready(nowMs).length) return true;
    for (const [name, { heardMs }] of this.#rumored)
      if (!this.#known.has(name) && this.#isFresh(heardMs, nowMs)) return true;
    return false;
  }

  /** Any peer that is known to belong to a cluster. */
  clusterMember(): Candidate | undefined {
    for (const candidate of this.#known.values()) if (candidate.hasCluster) return candidate;
    return undefined;
  }

  #isFresh(sinceMs: number | undefined, nowMs: number): boolean {
    return sinceMs !== undefined && nowMs - sinceMs <= Math.max(FRESH_MS, this.#linked * FRESH_SPACING_MS);
  }
}
