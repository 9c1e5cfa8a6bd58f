import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { hasOneKey, type KeyOperation } from '../../commands/core/key-operation.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import {
  EVERY_NODE,
  EVERY_SLOT,
  NO_ENTRIES,
  newestStampIn,
  type SlotVector,
  type VectorEntry,
} from '../../storage/records/slot-vector.ts';
import type { NodeView, ReplicaView } from './replica-view.ts';
import { type MergedRound, SyncMarks } from './sync-marks.ts';

/**
 * A slot's row is one cache line: the last own write, the last repair, and three pairs of a writer and its timestamp.
 */
const [OWN, REPAIRED, FIRST_WRITER, ROW] = [0, 1, 2, 8];

/** Consecutive writes that have arrived after a missing one: those above `from`, up to `to`. */
interface Run {
  from: Stamp;
  to: Stamp;
}

/**
 * What this replica has of each slot, as a version vector (decision 0066).
 *
 * A replicated write names its writer's previous one in the slot, so the writer's entry advances only without a gap.
 * Any other change is a *repair*: a write after a gap, a hint, read repair, anti-entropy or a record from the disk. A
 * repair advances this process's `holdings`, which others can prove only by merging from it (`SyncMarks`).
 *
 *     n1 writes    3   5   8   9
 *     n2 receives  3       8   9      writes of n1 up to 3, and the holdings of n2
 *     later            5              writes of n1 up to 9
 *
 * The vectors are not stored: a new process begins with its holdings.
 */
export class SlotVectors {
  readonly marks: SyncMarks;
  readonly #context: NodeView;
  readonly #keyspace: ReplicaView;
  #rows: Float64Array | undefined;
  /** The latest run of each writer and slot, by `actor × SLOT_COUNT + slot`. */
  readonly #runs = new Map<number, Run>();

  constructor(context: NodeView, keyspace: ReplicaView) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.marks = new SyncMarks(context, keyspace);
  }

  /** Keyspaces without sessions or without writes never need the megabyte. */
  get #table(): Float64Array {
    this.#rows ??= new Float64Array(SLOT_COUNT * ROW);
    return this.#rows;
  }

  /** Whether a session can have seen anything here. */
  get isInUse(): boolean {
    return this.#keyspace.hasSessions && (this.#rows !== undefined || this.#keyspace.store.flushedUpTo > NO_STAMP);
  }

  /** Records a write of this process. @returns `StoredRecord.previous`, if the replicas can use it. */
  wrote(slot: number, stamp: Stamp): Stamp | undefined {
    if (!this.#keyspace.hasSessions || this.#keyspace.placement.isSingleNode) return undefined;
    const previous = this.#table[slot * ROW + OWN]!;
    this.#table[slot * ROW + OWN] = stamp;
    return this.#context.clusterVersion() >= SINCE.slotVectors ? previous : undefined;
  }

  repaired(slot: number): void {
    if (this.#keyspace.hasSessions) this.#table[slot * ROW + REPAIRED] = this.marks.now();
  }

  /** Records the merge of another node's record. @param isNew whether it has changed the store. */
  merged(slot: number, { dot, expiry, previous }: StoredRecord, isNew: boolean): void {
    const { actor, stamp } = expiry !== undefined && expiry.dot.stamp > dot.stamp ? expiry.dot : dot;
    const isNext = previous !== undefined && this.#link(slot, actor, previous, stamp);
    if (isNew && (!isNext || this.marks.isLate(stamp))) this.repaired(slot);
  }

  /** @returns whether this replica has all earlier writes of the actor in the slot. */
  #link(slot: number, actor: ActorIndex, previous: Stamp, stamp: Stamp): boolean {
    const id = actor * SLOT_COUNT + slot;
    const run = this.#runs.size === 0 ? undefined : this.#runs.get(id);
    if (previous <= this.#writesUpTo(slot, actor) || previous <= this.marks.markOf(actor, slot)) {
      const closesGap = run !== undefined && run.from <= stamp;
      if (closesGap) this.#runs.delete(id);
      this.#advance(slot, actor, closesGap ? Math.max(stamp, run.to) : stamp);
      return true;
    }
    if (run?.to === previous) run.to = stamp;
    else if (run?.from === stamp) run.from = previous;
    else if (run === undefined || run.to < stamp) this.#runs.set(id, { from: previous, to: stamp });
    return false;
  }

  /** Records a complete round of anti-entropy, which may have filled the gaps before runs. */
  mergedAll(peer: Peer, slots: Uint16Array, round: MergedRound): void {
    this.marks.merged(peer, slots, round);
    for (const [id, { from, to }] of this.#runs) {
      const [actor, slot] = [Math.floor(id / SLOT_COUNT), id % SLOT_COUNT];
      if (from <= this.marks.markOf(actor, slot)) this.#link(slot, actor, from, to);
      else if (to <= this.marks.floor) this.#runs.delete(id);
    }
  }

  #writesUpTo(slot: number, actor: ActorIndex): Stamp {
    const table = this.#table;
    for (let at = slot * ROW + FIRST_WRITER; at < (slot + 1) * ROW; at += 2)
      if (table[at] === actor && table[at + 1] !== NO_STAMP) return table[at + 1]!;
    return NO_STAMP;
  }

  /** A fourth writer replaces the one that has been silent longest, whose writes then count as a repair. */
  #advance(slot: number, actor: ActorIndex, stamp: Stamp): void {
    const table = this.#table;
    let oldest = slot * ROW + FIRST_WRITER;
    for (let at = oldest; at < (slot + 1) * ROW; at += 2) {
      if (table[at] === actor && table[at + 1] !== NO_STAMP) {
        table[at + 1] = Math.max(table[at + 1]!, stamp);
        return;
      }
      if (table[at + 1]! < table[oldest + 1]!) oldest = at;
    }
    if (table[oldest + 1]! > this.marks.sharedUpTo()) this.repaired(slot);
    table[oldest] = actor;
    table[oldest + 1] = stamp;
  }

  /** What this replica has of the slot, less what the peer is known to have, or by default all owners. */
  of(slot: number, peer?: Peer): SlotVector {
    const { self } = this.#context;
    const since = this.marks.sharedUpTo(peer);
    const row = slot === EVERY_SLOT ? undefined : this.#rows?.subarray(slot * ROW, (slot + 1) * ROW);
    const { flushedUpTo } = this.#keyspace.store;
    const vector: VectorEntry[] = flushedUpTo > since ? [{ kind: 'flush', actor: self, stamp: flushedUpTo }] : [];
    if (row === undefined) return vector;
    if (row[REPAIRED]! > since) vector.push({ kind: 'holdings', actor: self, stamp: row[REPAIRED]! });
    if (row[OWN]! > since) vector.push({ kind: 'writes', actor: self, stamp: row[OWN]! });
    for (let at = FIRST_WRITER; at < ROW; at += 2)
      if (row[at + 1]! > since) vector.push({ kind: 'writes', actor: row[at]!, stamp: row[at + 1]! });
    return vector;
  }

  /** Only what this process has written in the slot. */
  ownWrites(slot: number): SlotVector {
    const stamp = this.#rows?.[slot * ROW + OWN];
    return stamp ? [{ kind: 'writes', actor: this.#context.self, stamp }] : NO_ENTRIES;
  }

  /** The entries of which this replica cannot prove that it has the records. */
  missingOf(slot: number, vector: SlotVector): SlotVector {
    for (const entry of vector)
      if (!this.#has(slot, entry, vector)) return vector.filter(each => !this.#has(slot, each, vector));
    return NO_ENTRIES;
  }

  /**
   * The missing entries for which a message waits. It does not wait for a replica that serves no read of the slot, nor
   * for records that no connected owner can supply.
   */
  awaitedOf(slot: number, vector: SlotVector): SlotVector {
    if (slot !== EVERY_SLOT && !this.serves(slot)) return NO_ENTRIES;
    return this.missingOf(slot, vector).filter(entry => this.marks.sourcesOf(entry, slot).length > 0);
  }

  /** Whether this node reads the slot from its own replica. */
  serves(slot: number): boolean {
    const { placement, defersToPeers } = this.#keyspace;
    const ownsAll = placement.replicaCount >= this.#context.peers.length;
    return this.#isComplete(slot) && !defersToPeers && (slot !== EVERY_SLOT || ownsAll);
  }

  /**
   * Like `missingOf`. During an upgrade from 0.8.0 an entry may be a key's version, which that key's timestamp proves.
   */
  missingFor(operation: KeyOperation, vector: SlotVector): SlotVector {
    const { slot } = operation;
    const missing = this.missingOf(slot, vector);
    if (missing.length === 0 || this.#context.clusterVersion() >= SINCE.slotVectors) return missing;
    const { collections } = this.#keyspace;
    const stamps = (operation.kind === 'transaction' ? operation.keys : [operation.key]).map(key =>
      Math.max(this.#keyspace.maxStamp(slot, key), collections.records.index?.statsOf(key)?.newest ?? NO_STAMP),
    );
    return missing.filter(({ stamp }) => !stamps.includes(stamp) && stamps.some(each => each < stamp));
  }

  /** Whether this replica may be older than what the operation's session has seen (invariant 7). */
  mayBeStale(operation: KeyOperation): boolean {
    const missing = operation.session === undefined ? NO_ENTRIES : this.missingFor(operation, operation.session);
    if (missing.length === 0 || !hasOneKey(operation)) return missing.length > 0;
    // A later string has replaced whatever is missing of its key. An increment replaces nothing.
    const { records } = this.#keyspace.store;
    const { ref } = this.#keyspace.store.seek(operation.key);
    if (ref === NO_RECORD || !records.isLive(ref, this.#context.clock.wallMs())) return true;
    return records.counterOf(ref) !== undefined || records.stampOf(ref) <= newestStampIn(missing);
  }

  #has(slot: number, entry: VectorEntry, vector: SlotVector): boolean {
    const { kind, actor, stamp } = entry;
    // One replica must be exempt from all lags, because several owners may lack the same record.
    if (kind === 'lag') return this.#isComplete(slot) && !vector.some(this.#isOwnLag);
    if (actor === this.#context.self || stamp <= this.#keyspace.store.flushedUpTo) return true;
    if (kind === 'writes' && slot !== EVERY_SLOT && stamp <= this.#writesUpTo(slot, actor)) return true;
    if (stamp <= this.marks.markOf(actor, slot)) return true;
    return this.#isComplete(slot) && this.marks.hasSurvivorsOf(entry, slot) && !this.marks.mayBeLost(entry);
  }

  readonly #isOwnLag = ({ kind, actor, stamp }: VectorEntry): boolean => {
    const { actors, here } = this.#context;
    if (kind !== 'lag' || ![here.name, EVERY_NODE].includes(actors.nameOf(actor))) return false;
    return stamp > Math.max(this.marks.floor, this.marks.lowestMark);
  };

  #isComplete(slot: number): boolean {
    return slot === EVERY_SLOT ? this.#keyspace.rebuild.slotsLeft === 0 : this.#keyspace.canReadLocally(slot);
  }
}
