import type { Peer } from '../cluster/peers/peer.ts';
import type { EngineHost } from '../engine-host/engine-host.ts';
import { randomElement } from '../lib/random.ts';
import { SLOT_COUNT } from '../protocol/redis/slots.ts';
import type { Digest } from '../storage/merkle/contribution.ts';
import { scanPositionOf } from '../storage/operations/key-page.ts';
import type { RecordStore } from '../storage/record-store.ts';
import type { Gossip } from './gossip.ts';
import type { KeyRange, MirrorMessage } from './messages.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import { SummaryVector } from './summary-vector.ts';

const INTERVAL_MS = 5_000;
/** Limits the work of one interval. A larger keyspace takes several. */
const RECORDS_PER_CHECK = 100_000;
/** A slot is not checked while its digest needs a visit to more records, which cannot yield. */
const MAX_VISITS = 30_000;
const RUNS_PER_CHECK = 128;
/** A run of slots has one digest, and is fetched whole if that differs. */
const SLOTS_PER_RUN = SLOT_COUNT / RUNS_PER_CHECK;
const RECORDS_PER_RUN = 2_000;
/** Digests omit the keys that expire within this time, which the other node may have dropped when it compares. */
const EXPIRY_MARGIN_MS = 10_000;

type Digests = Extract<MirrorMessage, { kind: 'digests' }>;
type Run = Digests['runs'][number];

/**
 * Checks the summary vector against the data. Gossip trusts the vector, so a record that is lost although the vector
 * covers it would never be sent again.
 *
 * Each node periodically sends a random peer its vector and some slot digests. Once the peer has all those writes, its
 * digests must be equal, except for the slots in which it has later ones. It fetches the slots that differ.
 */
export class DigestCheck {
  readonly #keyspace: MirrorKeyspace;
  readonly #host: EngineHost;
  readonly #gossip: Gossip;
  #nextMs: number;
  #nextSlot = 0;
  /** The latest digests, until this node has their writes. */
  #received: { readonly from: Peer; readonly digests: Digests } | undefined;
  #mismatches = 0;

  constructor(keyspace: MirrorKeyspace, host: EngineHost, gossip: Gossip) {
    this.#keyspace = keyspace;
    this.#host = host;
    this.#gossip = gossip;
    this.#nextMs = host.clock.monotonicMs() + INTERVAL_MS;
  }

  /** See `MirrorLag`. */
  get mismatches(): number {
    return this.#mismatches;
  }

  receive(from: Peer, digests: Digests): void {
    this.#received = { from, digests };
    this.#compare();
  }

  tick(): void {
    this.#compare();
    const { store, summary, isComplete } = this.#keyspace;
    const { clock, random } = this.#host;
    if (clock.monotonicMs() < this.#nextMs) return;
    this.#nextMs = clock.monotonicMs() + INTERVAL_MS;
    if (!isComplete || store.accounts.keyCount === 0) return;
    const peer = randomElement(random, this.#gossip.linkedPeers());
    if (peer === undefined) return;
    const atMs = Math.floor(clock.wallMs()) + EXPIRY_MARGIN_MS;
    const { runs, records } = this.#nextRuns(atMs);
    // A single slot may exceed the limit.
    this.#nextMs += INTERVAL_MS * Math.max(0, records / RECORDS_PER_CHECK - 1);
    this.#gossip.send(peer, { kind: 'digests', summary, atMs, runs });
  }

  #nextRuns(atMs: number): { readonly runs: readonly Run[]; readonly records: number } {
    const { store } = this.#keyspace;
    const runs: Run[] = [];
    let records = 0;
    let slot = this.#nextSlot;
    while (slot < SLOT_COUNT && runs.length < RUNS_PER_CHECK && records < RECORDS_PER_CHECK) {
      const first = slot;
      const end = Math.min(first + SLOTS_PER_RUN, SLOT_COUNT);
      for (const limit = records + RECORDS_PER_RUN; slot < end && records < limit && isAffordable(store, slot); slot++)
        records += store.accounts.recordsIn(slot);
      if (slot === first) slot++;
      else runs.push({ first, last: slot - 1, digest: digestOf(store, first, slot - 1, atMs) });
    }
    this.#nextSlot = slot % SLOT_COUNT;
    return { runs, records };
  }

  #compare(): void {
    const { store, summary, log, isComplete, policy } = this.#keyspace;
    if (this.#received === undefined || !isComplete || !summary.includes(this.#received.digests.summary)) return;
    const { from, digests } = this.#received;
    const { summary: theirs, atMs, runs } = digests;
    this.#received = undefined;
    const isComparable = theirs.flushedUpTo === summary.flushedUpTo && log.coversDelta(summary, theirs);
    if (!isComparable || this.#host.clock.wallMs() >= atMs) return;
    const changed = log.slotsMissingIn(theirs);
    const differing = runs.filter(({ first, last, digest }) => {
      const nextChanged = changed.firstFrom(first);
      if (nextChanged >= 0 && nextChanged <= last) return false;
      for (let slot = first; slot <= last; slot++) if (!isAffordable(store, slot)) return false;
      const [low, high] = digestOf(store, first, last, atMs);
      return low !== digest[0] || high !== digest[1];
    });
    if (differing.length === 0) return;
    this.#mismatches += differing.length;
    this.#host.log.warn('a mirror replica differs from one with the same writes, and fetches the slots again', {
      db: policy.db,
      peer: from.name,
      ranges: differing.length,
    });
    this.#gossip.repairFrom(from, differing.map(unknownRange));
  }
}

function isAffordable(store: RecordStore, slot: number): boolean {
  return store.digests.visitsOfLive(slot) <= MAX_VISITS;
}

/** Covers live records only, because members collect tombstones at different times. */
function digestOf(store: RecordStore, first: number, last: number, atMs: number): Digest {
  let [low, high] = [0, 0];
  for (let slot = store.slots.firstFrom(first); slot >= 0 && slot <= last; slot = store.slots.firstFrom(slot + 1)) {
    const digest = store.digests.ofLive(slot, atMs);
    low ^= digest[0];
    high ^= digest[1];
  }
  return [low >>> 0, high >>> 0];
}

function unknownRange({ first, last }: Run): KeyRange {
  return { from: scanPositionOf(first, 0), to: scanPositionOf(last + 1, 0), summary: new SummaryVector() };
}
