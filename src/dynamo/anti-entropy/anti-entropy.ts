import type { Peer } from '../../cluster/peers/peer.ts';
import type { AntiEntropyAge } from '../../engine-host/engine-stats.ts';
import { LONG_MESSAGE_BYTES } from '../../engine-host/wire/message-type.ts';
import type { Log } from '../../lib/ports/log.ts';
import { transferMs } from '../../lib/transfer-ms.ts';
import { isVersion, storedVersionOf } from '../../storage/records/versions.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { BACKGROUND_BYTES_PER_MS } from '../keyspace/large-values.ts';
import { applyRemoteRecord, type ReplicationContext } from '../keyspace/replication-context.ts';
import { describePage, recordsUnder, sizeOf } from '../keyspace/slot-pages.ts';
import {
  CHILDREN,
  childOf,
  digestOf,
  type HashRange,
  type MerkleBlock,
  ROOT_BLOCK,
  rangeOf,
  recordsIn,
  SLOT_BITS,
  slotsOf,
} from '../wire/merkle-tree.ts';
import {
  SyncCompare,
  type SyncDiffering,
  SyncOpen,
  SyncPage,
  type SyncPageReply,
  type SyncRoot,
} from '../wire/sync-messages.ts';
import { SyncRateLimits, type SyncRates } from './sync-rate-limits.ts';
import { SyncResponder } from './sync-responder.ts';
import { SyncRound } from './sync-round.ts';
import { type OfferCallback, SyncSchedule } from './sync-schedule.ts';
import { SyncScheduler } from './sync-scheduler.ts';
import { type SyncDone, SyncWaits } from './sync-waits.ts';

export interface AntiEntropyOptions extends SyncRates {
  /** The interval between rounds per peer and keyspace, unless one is requested sooner. */
  readonly intervalMs: number;
  /**
   * A round is aborted when its peer has been silent for this long. Each consecutive timeout doubles the limit for that
   * peer, up to four times. A request is retransmitted after a quarter of this time.
   */
  readonly timeoutMs: number;
}

/** The interval between rounds while this node has slots to rebuild or to take over, or must catch up. */
const REBUILD_INTERVAL_MS = 500;
/** The fraction of the timeout after which a request is retransmitted. */
const RESEND_AFTER = 1 / 4;
/** Caps the exponential backoff of the timeout. */
const TIMEOUTS_COUNTED = 2;
const MAX_PAGES_IN_FLIGHT = 3;
/**
 * A page covers at most one slot, so three pages per round trip to another region would repair a few dozen slots a second.
 * There the window grows by one with each small page, up to this size, and shrinks back after a larger one. The pages
 * of a window arrive together, and clients' commands wait behind them.
 */
const MAX_REMOTE_PAGES_IN_FLIGHT = 32;
const SMALL_PAGE_BYTES = 16 << 10;
/**
 * After sending this many bytes for one page, the node requests the rest of the page again: backpressure for slow
 * links.
 */
const MAX_SENT_BYTES = 1 << 20;
/**
 * A block with at most this many records is a leaf, whose records are listed. Comparing its children instead takes as
 * many bytes as listing five records, and another round trip, which counts for more between regions.
 */
const LEAF_RECORDS = { local: 16, remote: 64 };

/**
 * Anti-entropy with Merkle trees: makes replicas converge, whatever messages were lost (Dynamo §4.7).
 *
 * Two replicas first compare the root digest over all slots that they share. If it differs, they descend the Merkle
 * tree, across slots and then within them (`merkle-tree.ts`). At a leaf they list their records as (key hash, dot) and
 * exchange those that differ. So equal replicas cost one small message each way, and otherwise the cost is proportional
 * to the difference.
 *
 * The node that opens a round drives it: it fetches the records that it lacks, and sends those that the peer lacks. So
 * a node that has lost its data rebuilds by opening a round with every other replica. An aborted round loses no work:
 * the next one finds fewer differences.
 */
export class AntiEntropy {
  /** Serves the rounds that peers drive. */
  readonly responder: SyncResponder;
  readonly #context: ReplicationContext;
  readonly #options: AntiEntropyOptions;
  readonly #scheduler = new SyncScheduler();
  readonly #waits = new SyncWaits(schedule => this.#scheduler.scheduleAt(schedule, 0));
  readonly #limits: SyncRateLimits;
  /** The peer from which each keyspace is currently merging its pending slots. */
  readonly #mergeSources = new Map<Keyspace, SyncSchedule>();
  /** The `timeouts` of each keyspace's last offer, with which the next begins: responses to offers wait for a disk. */
  readonly #offerTimeouts = new Map<Keyspace, number>();
  #nextRound: number;

  constructor(context: ReplicationContext, options: AntiEntropyOptions, log: Log) {
    this.#context = context;
    this.#nextRound = context.firstId;
    this.#options = options;
    this.#limits = new SyncRateLimits(context, options);
    this.responder = new SyncResponder(context, (peer, db) => this.#pairOf(peer, db), log);
    this.ringChanged();
  }

  /** Recomputes the slots shared with each peer. Rounds over unchanged slots continue. */
  ringChanged(): void {
    this.responder.ringChanged();
    const schedules: SyncSchedule[] = [];
    for (const keyspace of this.#context.keyspaces.values()) {
      for (const [peer, slots] of keyspace.placement.sharedSlots()) {
        const isAsBefore = (each: SyncSchedule) =>
          each.keyspace === keyspace && isShared(each) && isSameSlots(each.slots, slots);
        schedules.push(this.#scheduler.of(peer).find(isAsBefore) ?? this.#newSchedule(keyspace, peer, slots));
      }
    }
    for (const schedule of schedules) if (mustMerge(schedule)) schedule.dueMs = 0;
    const kept = new Set(schedules);
    for (const schedule of this.#scheduler.all) if (!kept.has(schedule)) this.#abort(schedule);
    // Peers in this region come first, so that pending slots are fetched from them if they have the records.
    this.#scheduler.set(schedules.toSorted((a, b) => Number(a.peer.isRemote) - Number(b.peer.isRemote)));
    this.#waits.retain(kept);
  }

  /** Carries over the time of the last comparison, so that a ring change does not make a peer look up to date. */
  #newSchedule(keyspace: Keyspace, peer: Peer, slots: Uint16Array): SyncSchedule {
    const schedule = new SyncSchedule(keyspace, peer, slots);
    schedule.comparedMs = this.#pairOf(peer, keyspace.db)?.comparedMs ?? this.#context.clock.monotonicMs();
    return schedule;
  }

  ages(): readonly AntiEntropyAge[] {
    const nowMs = this.#context.clock.monotonicMs();
    return [...this.#scheduler.all].filter(isShared).map(({ keyspace, peer, comparedMs, mayHaveMissed }) => ({
      db: keyspace.db,
      peer: peer.name,
      ageMs: nowMs - comparedMs,
      mayHaveMissed,
    }));
  }

  /**
   * Each connected replica has been merged since this monotonic time. -Infinity if there are other replicas, but none is
   * connected.
   */
  caughtUpMs(keyspace: Keyspace): number {
    const shared = [...this.#scheduler.all].filter(schedule => schedule.keyspace === keyspace && isShared(schedule));
    const times = shared.filter(({ peer }) => peer.isConnected).map(({ comparedMs }) => comparedMs);
    return times.length === 0 && shared.length > 0 ? Number.NEGATIVE_INFINITY : Math.min(...times);
  }

  /** Brings forward the next round with each connected replica that has not been merged since this monotonic time. */
  catchUp(keyspace: Keyspace, missedMs: number): void {
    for (const schedule of this.#scheduler.all)
      if (schedule.keyspace === keyspace && schedule.peer.isConnected && schedule.comparedMs <= missedMs)
        this.#expedite(schedule);
  }

  /**
   * Brings forward the next round with each live replica that may lack writes of a keyspace, if `isWanted`. A
   * rebuilding replica runs its own rounds.
   *
   * @returns whether there is any such replica.
   */
  expediteRepairs(isWanted: (keyspace: Keyspace, peer: Peer) => boolean): boolean {
    const owed = [...this.#scheduler.all]
      .filter(schedule => isShared(schedule) && schedule.mayHaveMissed)
      .filter(({ keyspace, peer }) => isWanted(keyspace, peer) && peer.isAwaited && !peer.rebuilding);
    for (const schedule of owed) this.#expedite(schedule);
    return owed.length > 0;
  }

  #expedite(schedule: SyncSchedule): void {
    const dueMs = this.#context.clock.monotonicMs() + REBUILD_INTERVAL_MS;
    if (schedule.dueMs > dueMs) this.#scheduler.scheduleAt(schedule, dueMs);
  }

  /** Offers a peer the records of slots that it owns and this node no longer does. `ended` is called once. */
  offer(keyspace: Keyspace, peer: Peer, slots: Uint16Array, ended: OfferCallback): void {
    const schedule = new SyncSchedule(keyspace, peer, slots, ended);
    schedule.timeouts = this.#offerTimeouts.get(keyspace) ?? 0;
    this.#scheduler.add(schedule);
  }

  /** Merges what a former owner still has of a slot that this node owns. `ended` is called once. */
  fetchSlot(keyspace: Keyspace, peer: Peer, slot: number, ended: (isMerged: boolean) => void): void {
    const schedule = new SyncSchedule(keyspace, peer, Uint16Array.of(slot), sent => ended(sent !== undefined));
    schedule.isFetch = true;
    this.#scheduler.add(schedule);
  }

  /**
   * Opens a new round with every other replica of the keyspace.
   *
   * @param done is called once: without an argument if all rounds complete, otherwise with the reason.
   */
  sync(keyspace: Keyspace, done: SyncDone): void {
    this.#waits.add(
      [...this.#scheduler.all].filter(schedule => schedule.keyspace === keyspace && isShared(schedule)),
      done,
    );
  }

  /**
   * Requests a round with this peer in every keyspace as soon as possible, for example because its link is up again.
   */
  syncSoon(peer: Peer): void {
    for (const schedule of this.#scheduler.of(peer)) {
      schedule.markLoss();
      this.#scheduler.scheduleAt(schedule, 0);
    }
  }

  /** Makes the keyspace's next round with this peer due. @returns false if the two share no slot. */
  requestRound(keyspace: Keyspace, peer: Peer): boolean {
    const schedule = this.#pairOf(peer, keyspace.db);
    if (schedule !== undefined) this.#scheduler.scheduleAt(schedule, 0);
    return schedule !== undefined;
  }

  onLinkDown(peer: Peer): void {
    for (const schedule of this.#scheduler.of(peer)) this.#abort(schedule);
  }

  tick(): void {
    const nowMs = this.#context.clock.monotonicMs();
    // Longest overdue first. Where only one round may be open at a time, two slow peers would otherwise starve the
    // rest.
    const schedules = this.#scheduler.active(nowMs);
    if (schedules.length > 0) this.#limits.refill(nowMs);
    for (const schedule of schedules) {
      const { round } = schedule;
      if (round === undefined) {
        if (!schedule.peer.reachable) this.#abort(schedule);
        else if (this.#mayOpen(schedule, nowMs)) this.#open(schedule, nowMs);
      } else if (round.isIdle) {
        // The round waits for the rate limiter or for another peer's merge, not for this peer.
        round.lastHeardMs = nowMs;
        this.#pump(schedule, round);
      } else if (this.#isSilent(round, nowMs, 2 ** schedule.timeouts)) {
        schedule.timeouts = Math.min(schedule.timeouts + 1, TIMEOUTS_COUNTED);
        this.#abort(schedule);
      } else this.#resendOverdue(schedule, round, nowMs);
    }
    this.#waits.completeReady();
  }

  onRoot(from: Peer, { round: id, rebuilding, transferring, equal, report }: SyncRoot): void {
    const schedule = this.#scheduleForResponse(from, id);
    const round = schedule?.round;
    if (schedule === undefined || round === undefined || round.hasRoot) return;
    round.hasRoot = true;
    round.peerIsComplete = !rebuilding;
    round.report = report;
    if (report !== undefined) schedule.keyspace.vectors.marks.received(from, report);
    // A peer that has slots to merge drives its own rounds. A round in the other direction would send records twice.
    if ((rebuilding || transferring) && isShared(schedule) && !mustMerge(schedule))
      return this.#close(schedule, rebuilding ? 'is rebuilding' : 'is merging slots that it will own');
    if (equal) {
      this.#context.counters.syncRoundsEqual++;
      this.#slotsMerged(schedule, round, 0, schedule.slots.length);
    } else round.queueBlocks([ROOT_BLOCK]);
    this.#pump(schedule, round);
  }

  onDiffering(from: Peer, { round: id, sequence, children }: SyncDiffering): void {
    const schedule = this.#scheduleForResponse(from, id);
    const round = schedule?.round;
    if (schedule === undefined || round === undefined) return;
    const blocks = round.takeCompared(sequence, children.length);
    if (blocks === undefined) return;
    round.queueBlocks(blocks.flatMap((block, i) => this.#descend(schedule, round, block, children[i]!)));
    this.#pump(schedule, round);
  }

  onPageReply(from: Peer, reply: SyncPageReply): void {
    const schedule = this.#scheduleForResponse(from, reply.round);
    const round = schedule?.round;
    if (schedule === undefined || round === undefined) return;
    const range = round.takePage(reply.slot, reply.fromHash);
    if (range === undefined) return;
    this.#limits.measure(schedule, () => this.#exchangePage(schedule, round, range, reply));
  }

  #exchangePage(schedule: SyncSchedule, round: SyncRound, range: HashRange, reply: SyncPageReply): void {
    const { counters } = this.#context;
    const bytesBefore = counters.syncBytes + counters.transferBytes;
    const hasFitted = this.#applyPage(schedule, round, reply);
    const nextHash = this.#sendWanted(schedule, round, reply);
    const isSmall = counters.syncBytes + counters.transferBytes - bytesBefore <= SMALL_PAGE_BYTES;
    round.smallPages = isSmall ? round.smallPages + 1 : 0;
    // Some records may have been rejected, so the page does not count as merged.
    if (!hasFitted || isDiskRefusing(schedule))
      return this.#close(schedule, "was not merged: this node's disk refuses writes");
    if (nextHash > range.lastHash) this.#partFinished(schedule, round, reply.slot);
    else round.queueRange({ ...range, fromHash: nextHash });
    this.#pump(schedule, round);
  }

  /** Extends the round's timeout, because the peer is sending a page with a large value. */
  onLargeValueNotice(from: Peer, id: number, bytes: number): void {
    for (const { round } of this.#scheduler.of(from)) {
      if (round?.id === id) round.transferMs = Math.max(round.transferMs, transferMs(bytes));
    }
  }

  #pairOf(peer: Peer, db: number): SyncSchedule | undefined {
    return this.#scheduler
      .of(peer)
      .find(({ keyspace, onOfferEnded }) => keyspace.db === db && onOfferEnded === undefined);
  }

  /** Finds the schedule for a response, and resets its timeout. Even a duplicate proves that the peer is alive. */
  #scheduleForResponse(peer: Peer, id: number): SyncSchedule | undefined {
    const schedule = this.#scheduler.of(peer).find(({ round }) => round?.id === id);
    if (schedule?.round !== undefined) schedule.round.lastHeardMs = this.#context.clock.monotonicMs();
    return schedule;
  }

  #mayOpen(schedule: SyncSchedule, nowMs: number): boolean {
    return !isDiskRefusing(schedule) && this.#claimMergeSource(schedule, nowMs);
  }

  /**
   * Pending slots are merged from one peer at a time, or most records would arrive several times. A peer stays the
   * source until its round ends, or until it has been silent for a quarter of the timeout.
   */
  #claimMergeSource(schedule: SyncSchedule, nowMs: number): boolean {
    const { keyspace } = schedule;
    if (!isShared(schedule) || keyspace.pendingSlots.slotsLeft === 0) return true;
    const holder = this.#mergeSources.get(keyspace);
    const isTaken = holder?.round !== undefined && !this.#isSilent(holder.round, nowMs, RESEND_AFTER);
    if (isTaken && holder !== schedule) return false;
    this.#mergeSources.set(keyspace, schedule);
    return true;
  }

  /** Whether the peer has been silent for `times` × the timeout. */
  #isSilent({ lastHeardMs, transferMs }: SyncRound, nowMs: number, times: number): boolean {
    return nowMs - lastHeardMs >= this.#options.timeoutMs * times + transferMs;
  }

  #open(schedule: SyncSchedule, nowMs: number): void {
    const round = new SyncRound(this.#nextRound++, this.#context.epoch, nowMs);
    this.#scheduler.begin(schedule, round);
    round.floor = schedule.keyspace.vectors.marks.nextFloor();
    if (isShared(schedule)) schedule.keyspace.freshness.mergeBegan(schedule.peer);
    this.#context.counters.syncRounds++;
    if (!schedule.isFetch) return this.#sendOpening(schedule, round);
    // Pages need no state at the peer.
    round.hasRoot = true;
    round.partStarted(schedule.slots[0]!);
    round.queueRange(rangeOf(schedule.slots, { start: 0, bits: SLOT_BITS }));
    this.#pump(schedule, round);
  }

  #sendOpening({ keyspace, peer, slots, onOfferEnded }: SyncSchedule, round: SyncRound): void {
    round.openingSentMs = this.#context.clock.monotonicMs();
    const { epoch } = this.#context;
    const root = digestOf(keyspace.store, slots, ROOT_BLOCK);
    const owners = keyspace.placement.maxOwners;
    const opening = { round: round.id, epoch, db: keyspace.db, root, owners, offered: onOfferEnded && slots };
    this.#context.send(peer, this.#context.codec.encode(SyncOpen, opening));
  }

  /** Ends a round. @param failure why it is incomplete, as a phrase to follow the peer's name. */
  #close(schedule: SyncSchedule, failure?: string): void {
    this.#end(schedule, failure);
    this.#waits.completeReady();
  }

  /** Aborts a round. An offer is aborted even if its round has not begun: it is made only once. */
  #abort(schedule: SyncSchedule): void {
    if (schedule.round !== undefined || !isShared(schedule)) this.#end(schedule, 'did not answer');
  }

  #end(schedule: SyncSchedule, failure?: string): void {
    const { keyspace, peer, slots, round } = schedule;
    schedule.end(failure);
    if (schedule.onOfferEnded !== undefined) {
      this.#scheduler.remove(schedule);
      this.#offerTimeouts.set(schedule.keyspace, schedule.timeouts);
      return schedule.onOfferEnded(failure === undefined && !round?.hasRejected ? round?.sentSlots : undefined);
    }
    if (failure === undefined && round?.peerIsComplete && !round.hasRejected)
      keyspace.vectors.mergedAll(peer, slots, round);
    keyspace.freshness.mergeEnded(peer, failure === undefined);
    const isBehind = keyspace.freshness.isBehind(peer);
    const { intervalMs } = this.#options;
    const waitMs = mustMerge(schedule) || isBehind ? Math.min(REBUILD_INTERVAL_MS, intervalMs) : intervalMs;
    // Rounds with another region take long enough to overlap the loss that the next one must repair.
    const isOutdated = failure === undefined && (isBehind || (schedule.peer.isRemote && schedule.mayHaveMissed));
    const isDue = isOutdated || this.#waits.hasWaiterFor(schedule);
    this.#scheduler.scheduleAt(schedule, isDue ? 0 : this.#context.clock.monotonicMs() + waitMs);
  }

  /** Keeps a few pages and one comparison in flight, and ends the round when nothing is left. */
  #pump(schedule: SyncSchedule, round: SyncRound): void {
    const nowMs = this.#context.clock.monotonicMs();
    const pages = this.#claimMergeSource(schedule, nowMs) ? windowOf(schedule, round) : 0;
    while (round.pagesInFlight < pages && this.#limits.allows(schedule)) {
      const range = round.nextRange();
      if (range === undefined) break;
      this.#sendPage(schedule, round, range);
    }
    const comparison = round.beginComparison(nowMs);
    if (comparison !== undefined) this.#sendComparison(schedule, round, comparison);
    if (round.isFinished) this.#close(schedule);
  }

  #sendComparison(
    { keyspace, peer, slots }: SyncSchedule,
    round: SyncRound,
    { sequence, blocks }: { readonly sequence: number; readonly blocks: readonly MerkleBlock[] },
  ): void {
    const compared = blocks.map(block => ({
      block,
      digests: Array.from({ length: CHILDREN }, (_, i) => digestOf(keyspace.store, slots, childOf(block, i))),
    }));
    const { epoch } = this.#context;
    const message = { round: round.id, epoch, db: keyspace.db, sequence, blocks: compared };
    this.#context.send(peer, this.#context.codec.encode(SyncCompare, message));
  }

  /**
   * Queues the differing leaves among a block's children. Those that are close together share a page, so that dense
   * differences take few round trips.
   *
   * @returns the other children that differ.
   */
  #descend(schedule: SyncSchedule, round: SyncRound, block: MerkleBlock, differing: number): MerkleBlock[] {
    const { keyspace, peer, slots } = schedule;
    const leafRecords = peer.isRemote ? LEAF_RECORDS.remote : LEAF_RECORDS.local;
    const blocks: MerkleBlock[] = [];
    const ranges: HashRange[] = [];
    let lastLeaf = 0;
    for (let i = 0; i < CHILDREN; i++) {
      const child = childOf(block, i);
      const { from, count } = slotsOf(child);
      if (from >= slots.length) break;
      if ((differing & (1 << i)) === 0) {
        // Equal digests prove that this node holds everything that the peer held when it responded.
        if (child.bits >= SLOT_BITS) this.#slotsMerged(schedule, round, from, count);
        continue;
      }
      const records = child.bits > SLOT_BITS ? Number.POSITIVE_INFINITY : recordsIn(keyspace.store, slots, child);
      if (records > leafRecords) {
        if (child.bits <= SLOT_BITS) round.partStarted(slots[from]!);
        blocks.push(child);
        continue;
      }
      const range = rangeOf(slots, child);
      const isClose = ranges.at(-1)?.slot === range.slot && (i - lastLeaf - 1) * records <= leafRecords;
      ranges.push(isClose ? { ...range, fromHash: ranges.pop()!.fromHash } : range);
      lastLeaf = i;
    }
    for (const range of ranges) {
      round.partStarted(range.slot);
      round.queueRange(range);
    }
    if (block.bits <= SLOT_BITS) this.#partFinished(schedule, round, slots[slotsOf(block).from]!);
    return blocks;
  }

  #sendPage({ keyspace, peer, onOfferEnded, isFetch }: SyncSchedule, round: SyncRound, range: HashRange): void {
    const { slot, fromHash, lastHash } = range;
    const { toHash, entries } = describePage(keyspace.store, slot, fromHash, lastHash);
    round.pageSent(range, this.#context.clock.monotonicMs());
    const { epoch } = this.#context;
    const isOffer = onOfferEnded !== undefined && !isFetch;
    const page = { round: round.id, epoch, db: keyspace.db, slot, fromHash, toHash, isOffer, entries };
    // If sent in order, the page's response also confirms that the records before it have arrived.
    const { send, sendOrdered } = this.#context;
    (round.hasSentLong ? sendOrdered : send)(peer, this.#context.codec.encode(SyncPage, page));
  }

  #resendOverdue(schedule: SyncSchedule, round: SyncRound, nowMs: number): void {
    const overdueMs = nowMs - this.#options.timeoutMs * RESEND_AFTER - round.transferMs;
    if (!round.hasRoot && round.openingSentMs < overdueMs) {
      this.#context.counters.resends++;
      this.#sendOpening(schedule, round);
    }
    const comparison = round.comparisonSentBefore(overdueMs, nowMs);
    if (comparison !== undefined) {
      this.#context.counters.resends++;
      this.#sendComparison(schedule, round, comparison);
    }
    for (const page of round.pagesSentBefore(overdueMs)) {
      this.#context.counters.resends++;
      this.#sendPage(schedule, round, page);
    }
  }

  /** @returns whether the disk had space for all records. */
  #applyPage(schedule: SyncSchedule, round: SyncRound, { slot, records }: SyncPageReply): boolean {
    const { keyspace, peer } = schedule;
    let hasFitted = true;
    for (const keyed of records) {
      this.#limits.spend(schedule, sizeOf(keyed));
      const outcome = applyRemoteRecord(this.#context, peer, keyspace, slot, keyed.key, keyed.record);
      if (outcome === 'stored') this.#context.counters.syncRecords++;
      if (outcome !== 'rejected') continue;
      round.hasRejected = true;
      hasFitted &&= keyspace.durability.space.fits(keyed.record.value?.length ?? 0);
    }
    return hasFitted;
  }

  /** Sends the peer the records that it lacks. @returns the hash from which the next page continues. */
  #sendWanted(schedule: SyncSchedule, round: SyncRound, { slot, records, wanted, nextHash }: SyncPageReply): number {
    const { keyspace, peer } = schedule;
    const { store } = keyspace;
    // Records that the peer has just sent need not be sent back.
    const received = new Set<number>();
    for (const { key, record } of records) {
      const hash = store.hashOf(key);
      if (isVersion(record, storedVersionOf(store, store.find(slot, hash, key)))) received.add(hash);
    }
    const { messages, epoch } = this.#context;
    let sentBytes = 0;
    for (const hash of wanted) {
      if (received.has(hash)) continue;
      if (sentBytes >= MAX_SENT_BYTES) return hash;
      for (const keyed of recordsUnder(store, slot, [hash])) {
        const bytes = sizeOf(keyed);
        sentBytes += bytes;
        round.sentSlots.add(slot);
        round.hasSentLong ||= bytes > LONG_MESSAGE_BYTES;
        // These bytes occupy the link first, so the next response takes longer.
        round.transferMs = Math.max(round.transferMs, sentBytes / BACKGROUND_BYTES_PER_MS);
        this.#limits.spend(schedule, bytes);
        this.#context.send(peer, messages.encodeReplicate(0, epoch, keyspace.db, keyed.key, keyed.record));
      }
    }
    return nextHash;
  }

  #partFinished(schedule: SyncSchedule, round: SyncRound, slot: number): void {
    // While the store is full, records may be missing here, so the slot does not count as merged.
    if (!round.partFinished(slot) || !mustMerge(schedule) || !schedule.keyspace.store.memory.hasSpace) return;
    schedule.keyspace.durability.whenDurable(() => this.#slotMerged(schedule, round, slot));
  }

  /**
   * Records that this node has everything the peer held of these slots. That counts only once it is durable, because
   * other nodes may then drop their copies.
   */
  #slotsMerged(schedule: SyncSchedule, round: SyncRound, from: number, count: number): void {
    if (!mustMerge(schedule)) return;
    schedule.keyspace.durability.whenDurable(() => {
      for (const slot of schedule.slots.subarray(from, from + count)) this.#slotMerged(schedule, round, slot);
    });
  }

  /** A response from before the peer adopted the slot's current replica sets proves nothing (decision 0015). */
  #slotMerged(
    { keyspace, peer, onOfferEnded }: SyncSchedule,
    { peerIsComplete, epoch }: SyncRound,
    slot: number,
  ): void {
    if (onOfferEnded !== undefined || !keyspace.placement.isCurrent(slot, epoch)) return;
    if (keyspace.rebuild.merged(slot, peer, peerIsComplete)) this.#context.counters.slotsRefilled++;
    if (keyspace.pendingSlots.merged(slot, peer, peerIsComplete)) this.#context.counters.slotsArrived++;
  }
}

/** The limit on a round's pages in flight. */
function windowOf({ peer }: SyncSchedule, { hasSentLong, smallPages }: SyncRound): number {
  // After a large value only one page is sent at a time, or the link's queue would fill up.
  const pages = hasSentLong ? 1 : MAX_PAGES_IN_FLIGHT;
  return peer.isRemote ? Math.min(pages + smallPages, MAX_REMOTE_PAGES_IN_FLIGHT) : pages;
}

function isShared({ onOfferEnded }: SyncSchedule): boolean {
  return onOfferEnded === undefined;
}

/** Whether this node's disk would reject the records that the round fetches. An offer fetches none. */
function isDiskRefusing(schedule: SyncSchedule): boolean {
  return isShared(schedule) && schedule.keyspace.durability.refusesValues;
}

/** Whether this node has slots of the keyspace to rebuild or to take over. */
function mustMerge({ keyspace }: SyncSchedule): boolean {
  return keyspace.rebuild.slotsLeft > 0 || keyspace.pendingSlots.slotsLeft > 0;
}

function isSameSlots(a: Uint16Array, b: Uint16Array): boolean {
  return bytesOf(a).equals(bytesOf(b));
}

const bytesOf = (slots: Uint16Array) => Buffer.from(slots.buffer, slots.byteOffset, slots.byteLength);
