import { type ActorIndex, nodeOfActor } from '../../../clock/actors.ts';
import type { Stamp } from '../../../clock/hybrid-clock.ts';
import type { Digest } from '../../../digest/contribution.ts';
import { forEachAtOnce } from '../../../lib/at-once.ts';
import { bitsIn } from '../../../lib/bits.ts';
import { DeadlineQueue } from '../../../lib/deadline-queue.ts';
import { milliseconds } from '../../../lib/milliseconds.ts';
import { type ReplicaCount, resolveCount } from '../../../lib/replica-count.ts';
import { transferMs } from '../../../lib/transfer-ms.ts';
import { LEAST_PATIENCE_MS } from '../../../placement/latency.ts';
import type { Peer } from '../../../placement/peer.ts';
import { DetachedFound } from '../../../store/detached-found.ts';
import type { ReadOfKey, SessionNeed } from '../../../store/operation.ts';
import type { Found, Outcome, OutcomeSink } from '../../../store/outcome.ts';
import { READ_NOTHING, staleWithout } from '../../../store/outcome.ts';
import type { RecordRef } from '../../../store/record-store.ts';
import { holdsAtLeast, type SeenVersion, seenIn } from '../../../store/seen-version.ts';
import { StoredFound } from '../../../store/stored-found.ts';
import { isSameVersion, type KnownVersion, versionHeld, versionOf } from '../../../store/versions.ts';
import type { JoinedMessages } from '../../../wire/joined-messages.ts';
import { MessageType } from '../../../wire/message-type.ts';
import type { FieldsSummary, ReplicaReadReply } from '../../../wire/replica-messages.ts';
import { isSameDigest } from '../../fields/field-buckets.ts';
import { collectionTime } from '../../fields/merging-collections.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { ReadQuorum } from '../keyspace/quorum.ts';
import { applyForReader, firstOperationId, type ReplicationContext } from '../keyspace/replication-context.ts';
import { bestToAsk } from './best-to-ask.ts';
import { FieldComparisons, type FieldsWanted, type OtherFields, summaryOf } from './field-comparisons.ts';
import { type ClientRead, JoinedReads } from './joined-reads.ts';
import { remedyFor } from './remedy.ts';
import { NEWER_ELSEWHERE, type WriteCoordinator } from './write-coordinator.ts';

/**
 * How many replicas a read asks.
 *
 * - `value`: R. But if this node has nothing at R=1, or has dropped the value too early
 *   (`RecordStore.isPrematurelyExpired`), it asks all replicas before it answers nil.
 * - `removal`: R, and then all, until one has a live value. A DEL may skip its tombstone only if no replica has
 *   anything.
 * - `newest`: all that can be reached, because one of them is known to have another version.
 */
export type ReadPurpose = 'value' | 'removal' | 'newest';

/**
 * The result of a read. `found`: the newest version, if there is any, is in this node's store. `moved`: this node no
 * longer owns the slot, so another one has to read. `stale`: the client's session has seen a newer one.
 */
export interface ReadResult {
  readonly status: 'found' | 'moved' | 'unavailable' | 'stale';
  readonly reason: string;
  /** Whether every replica of the key has answered, this node included. */
  readonly everyReplicaAnswered: boolean;
  /** Whether a replica has answered with other fields of the key than this node had. */
  readonly didFieldsDiffer?: boolean;
  /** After a blocking repair: the version that R replicas hold. This node's store may have a newer one by now. */
  readonly repaired?: { readonly found: Found | undefined };
}

export type ReadContinuation = (result: ReadResult) => void;

/** What to read, and with which R. */
export type KeyRead = Pick<ReadOfKey, 'slot' | 'key' | 'need' | 'session'> & { readonly fields?: FieldsWanted };

interface PendingRead {
  readonly keyspace: Keyspace;
  readonly slot: number;
  readonly hash: number;
  readonly key: Uint8Array;
  /** The owners of the slot, which are asked. */
  owners: readonly Peer[];
  readonly purpose: ReadPurpose;
  /** What the client's session needs. */
  readonly session: SessionNeed | undefined;
  readonly fields: FieldsWanted;
  /** The digest of the key's fields on this node when the read began, and the owners that have answered with others. */
  readonly knownFields: Digest | undefined;
  otherFields: readonly OtherFields[];
  readonly done: ReadContinuation;
  readonly startedMs: number;
  /** R as the client asked for it. */
  readonly count: ReplicaCount;
  quorum: ReadQuorum;
  /** Bit i: owner i has been asked; owner i has answered. */
  asked: number;
  answered: number;
  /** Bit i: owner i has answered while rebuilding the slot. Neither its answer nor its copy counts. */
  rebuilding: number;
  /** The version that this node held when the read began, and the version that each owner then reported. */
  readonly known: KnownVersion | undefined;
  held: (KnownVersion | undefined)[];
  lastSentMs: number;
  /** When the answers are later than usual, so that the other owners are asked, too. */
  lateAtMs: number;
  /** Extra time for a large value on its way. */
  transferMs: number;
  /** Whether a replica has sent a record for which this node has no memory. */
  lacksRoom: boolean;
}

const NO_OTHERS: readonly OtherFields[] = [];
/** The most fields of a key that are read at a time. */
const MAX_FIELD_READS = 1_000;

const FOUND_BY_ALL: ReadResult = { status: 'found', reason: '', everyReplicaAnswered: true };
const FOUND: ReadResult = { status: 'found', reason: '', everyReplicaAnswered: false };
const MOVED: ReadResult = { status: 'moved', reason: 'the slot has moved', everyReplicaAnswered: false };

/**
 * The coordinator's side of a read. It waits for R answers and returns the newest version by the order of records,
 * never by a vote on bytes. Every record that arrives is merged into this node's own store, so the newest version is
 * what the store holds when enough replicas have answered. Stale replicas are repaired after the reply.
 *
 * It asks only as many replicas as it needs, and passes slow ones over. When an answer is later than usual, it asks the
 * others, too: a speculative retry.
 *
 * Answers also have a digest of the key's fields. If that differs from this node's, the fields that differ are read, too,
 * each like a key of its own.
 *
 * With `read-repair: blocking`, a read at R≥2 is answered only when R replicas hold what it found. While the slot
 * moves, that means R in each replica set, because reads will soon go to the other one. Otherwise a read could return a
 * write that was never acknowledged, and the next read, at other replicas, could miss it.
 */
export class ReadCoordinator {
  readonly #context: ReplicationContext;
  readonly #pending: DeadlineQueue<PendingRead>;
  readonly #found = new StoredFound();
  readonly #writes: WriteCoordinator;
  readonly joined: JoinedReads;
  readonly comparisons: FieldComparisons;

  constructor(context: ReplicationContext, writes: WriteCoordinator, joinedMessages: JoinedMessages) {
    this.#context = context;
    this.#writes = writes;
    this.comparisons = new FieldComparisons(context);
    this.joined = new JoinedReads(context, joinedMessages.records, (read, startedMs) =>
      this.#readAlone(read, startedMs),
    );
    this.#pending = new DeadlineQueue(firstOperationId(context));
  }

  get pendingCount(): number {
    return this.#pending.size + this.joined.size + this.comparisons.size;
  }

  /** Reads for a client. @param moved is called instead of the sink if another node has to read. */
  readFor(keyspace: Keyspace, operation: ReadOfKey, sink: OutcomeSink, moved: () => void): void {
    const { slot, key, need, session } = operation;
    if (keyspace.answersAlone(slot) && resolveCount(need, keyspace.placement.replicaCount) === 1) {
      // Most reads of an MGET need no more than this node's store.
      const found = this.liveHere(keyspace, slot, key);
      if (found !== undefined && this.#isNewEnough(keyspace, slot, key, session))
        return sink.complete({ status: 'read', found });
    }
    const read = { keyspace, operation, sink, moved };
    if (!this.joined.add(read)) this.#readAlone(read, this.#context.clock.monotonicMs());
  }

  #readAlone({ keyspace, operation, sink, moved }: ClientRead, startedMs: number): void {
    const { slot, key } = operation;
    if (!keyspace.placement.isHeldHere(slot)) return moved();
    const done: ReadContinuation = result => {
      if (result.status === 'moved') return moved();
      if (result.status !== 'found') return sink.complete(failureOf(result));
      const string = result.repaired === undefined ? this.liveHere(keyspace, slot, key) : result.repaired.found;
      const found = string ?? this.collectionHere(keyspace, key, operation.maxValueBytes > 0);
      sink.complete(found === undefined ? READ_NOTHING : { status: 'read', found });
    };
    this.#read(keyspace, operation, 'value', done, startedMs);
  }

  /** The key's collection in this node's store, if it has no live string. */
  collectionHere({ collections }: Keyspace, key: Uint8Array, wantsEncoding = false): Found | undefined {
    const { clock, stamps } = this.#context;
    return collections.find(key, collectionTime(clock, stamps), wantsEncoding);
  }

  /** The key's live string in this node's store. The next call reuses the returned object. */
  liveHere(keyspace: Keyspace, slot: number, key: Uint8Array): StoredFound | undefined {
    const store = keyspace.storeOf(slot);
    const ref = store.find(slot, store.hashOf(key), key);
    if (ref === 0 || !store.isLive(ref, this.#context.clock.wallMs())) return undefined;
    return this.#found.at(store, ref);
  }

  /** Merges the newest version that R replicas know into this node's store. */
  read(keyspace: Keyspace, operation: KeyRead, purpose: ReadPurpose, done: ReadContinuation): void {
    this.#read(keyspace, operation, purpose, done, this.#context.clock.monotonicMs());
  }

  #read(keyspace: Keyspace, operation: KeyRead, purpose: ReadPurpose, done: ReadContinuation, startedMs: number): void {
    const { slot, key, need: count, session, fields } = operation;
    const { limits, counters } = this.#context;
    const replicas = keyspace.placement.replicasOf(slot);
    const need = resolveCount(count, replicas.length);
    const hash = keyspace.store.hashOf(key);
    const ref = keyspace.store.find(slot, hash, key);
    const read: PendingRead = {
      keyspace,
      slot,
      hash,
      key,
      owners: replicas,
      known: this.#isPrematurelyExpired(keyspace, ref) ? undefined : versionHeld(keyspace.store, ref),
      purpose,
      session,
      fields,
      knownFields: summaryOf(this.#context, keyspace, slot, key)?.digest,
      otherFields: NO_OTHERS,
      done,
      startedMs,
      count,
      quorum: new ReadQuorum(need),
      asked: 0,
      answered: 0,
      rebuilding: 0,
      held: new Array(replicas.length),
      lastSentMs: 0,
      lateAtMs: 0,
      transferMs: 0,
      lacksRoom: false,
    };
    this.#answerHere(read);
    if (this.#isFinished(read)) return this.#finish(read);
    let possible = read.quorum.answered;
    for (const peer of replicas) if (!peer.isSelf && peer.alive) possible++;
    if (possible < need) return this.#giveUp(read, `${possible} of ${need} replicas can answer${remedyFor(replicas)}`);
    if (this.pendingCount >= limits.maxPendingOperations) {
      return this.#giveUp(read, `${this.pendingCount} reads are waiting for replicas`);
    }
    if (read.quorum.reached) counters.missesAsked++;
    else counters.quorumReads++;
    const id = this.#pending.add(read);
    // For example, a replica that was asked in a joined read has not answered.
    const isLate = this.#context.clock.monotonicMs() - startedMs >= LEAST_PATIENCE_MS;
    if (!read.quorum.reached) this.#ask(read, id, isLate ? Number.POSITIVE_INFINITY : need - read.quorum.answered);
    this.#settle(read, id);
  }

  onReadReply(from: Peer, reply: ReplicaReadReply): void {
    from.latency.answered(MessageType.read, reply.id, this.#context.clock.monotonicMs());
    const read = this.#pending.get(reply.id);
    if (read === undefined) return;
    const { keyspace, slot, key } = read;
    const index = read.owners.indexOf(from);
    const bit = 1 << index;
    if (index < 0 || (read.answered & bit) !== 0) return;
    if (reply.record !== undefined) {
      // The reader is told what this node's store holds. So if the store cannot take the record, the answer must not
      // count.
      if (!keyspace.durability.hasRoom || !keyspace.canHold(reply.record)) {
        read.lacksRoom = true;
        return;
      }
      applyForReader(this.#context, from, keyspace, slot, key, reply.record);
    }
    this.#noteFields(read, from, reply.fields);
    read.answered |= bit;
    if (reply.rebuilding) read.rebuilding |= bit;
    read.quorum.add(reply.rebuilding);
    read.held[index] = reply.status === 'same' ? read.known : reply.record && versionOf(reply.record);
    this.#settle(read, reply.id);
  }

  #noteFields(read: PendingRead, peer: Peer, summary: FieldsSummary | undefined): void {
    const { keyspace, slot, key, knownFields } = read;
    if (isSameDigest(summary?.digest, knownFields) || !this.#context.supports(peer, 'fields')) return;
    if (isSameDigest(summary?.digest, summaryOf(this.#context, keyspace, slot, key)?.digest)) return;
    read.otherFields = [...read.otherFields.filter(other => other.peer !== peer), { peer, summary }];
  }

  /** Asks the new owners of slots that have moved. If this node no longer owns the slot, another one has to read. */
  ringChanged(): void {
    this.#pending.forEachOlderThan(Number.POSITIVE_INFINITY, 0, (read, id) => {
      const { keyspace, slot, owners } = read;
      const now = keyspace.placement.replicasOf(slot);
      if (now.length === owners.length && now.every((peer, i) => peer === owners[i])) return;
      if (!keyspace.placement.isHeldHere(slot)) {
        this.#pending.remove(id);
        return read.done(MOVED);
      }
      read.owners = now;
      read.held = new Array(now.length);
      read.otherFields = NO_OTHERS;
      read.asked = 0;
      read.answered = 0;
      read.rebuilding = 0;
      read.quorum = new ReadQuorum(resolveCount(read.count, now.length));
      this.#answerHere(read);
      if (!read.quorum.reached) this.#ask(read, id, read.quorum.need - read.quorum.answered);
      this.#settle(read, id);
    });
    this.joined.ringChanged();
  }

  /** The replica is sending a large value, so the read waits longer. */
  onLargeValueNotice(id: number, bytes: number): void {
    const read = this.#pending.get(id);
    if (read !== undefined) read.transferMs = Math.max(read.transferMs, transferMs(bytes));
  }

  /** Asks further replicas when answers are slow, and gives up reads after their timeout. */
  tick(): void {
    const { clock, limits, counters } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#pending.forEachOlderThan(nowMs, limits.resendAfterMs, (read, id) => {
      // The missing version may have arrived as a write, or in the answer to another read.
      if (this.#isFinished(read)) {
        this.#pending.remove(id);
        return this.#finish(read);
      }
      const isStale = read.quorum.reached && !this.#isFresh(read);
      const stalePatienceMs = isStale && this.#isLost(read) ? 0 : limits.sessionTimeoutMs;
      const patienceMs = (isStale ? stalePatienceMs : limits.requestTimeoutMs) + read.transferMs;
      if (nowMs - read.startedMs >= patienceMs) {
        this.#pending.remove(id);
        if (read.lacksRoom) return this.#giveUp(read, 'this node has no memory for the version of another replica');
        if (read.quorum.reached) return this.#isFresh(read) ? this.#finish(read) : this.#giveUpStale(read);
        const { answered, need } = read.quorum;
        const counted = `${answered} of ${need} replicas answered in ${milliseconds(patienceMs)}`;
        return this.#giveUp(read, counted + remedyFor(read.owners));
      }
      if (nowMs - read.lastSentMs < limits.resendAfterMs + read.transferMs) return;
      counters.resends++;
      // The others may have the version by now.
      if (isStale) read.answered &= 1 << read.owners.findIndex(peer => peer.isSelf);
      read.asked = read.answered;
      this.#ask(read, id, Number.POSITIVE_INFINITY);
    });
    this.#pending.forEachOlderThan(nowMs, LEAST_PATIENCE_MS, (read, id) => {
      const { asked, lateAtMs, transferMs } = read;
      // A replica that has announced a large value is not late.
      if (nowMs < lateAtMs || transferMs > 0) return;
      this.#ask(read, id, Number.POSITIVE_INFINITY);
      if (read.asked !== asked) counters.resends++;
    });
    this.joined.tick();
    this.comparisons.tick();
  }

  #answerHere(read: PendingRead): void {
    const self = read.owners.findIndex(peer => peer.isSelf);
    read.asked |= 1 << self;
    read.answered |= 1 << self;
    const { keyspace, slot, quorum } = read;
    if (keyspace.rebuild.isPending(slot)) read.rebuilding |= 1 << self;
    quorum.add(!keyspace.countsForRead(slot, quorum.need));
  }

  /** Asks the best `count` replicas that have not been asked. */
  #ask(read: PendingRead, id: number, count: number): void {
    const { messages, epoch, clock } = this.#context;
    const { keyspace, key, known, owners } = read;
    const nowMs = clock.monotonicMs();
    let tried = read.asked;
    for (let left = count; left > 0; ) {
      const index = bestToAsk(owners, tried, nowMs);
      if (index < 0) return;
      tried |= 1 << index;
      const peer = owners[index]!;
      if (!this.#context.send(peer, messages.encodeRead(id, epoch, keyspace.db, key, known))) continue;
      peer.latency.asked(MessageType.read, id, nowMs);
      read.asked |= 1 << index;
      read.lastSentMs = nowMs;
      read.lateAtMs = Math.max(read.lateAtMs, nowMs + peer.latency.patienceMs);
      left--;
    }
  }

  /** Ends the read if it is finished. If R answers do not suffice, the remaining replicas are asked, too. */
  #settle(read: PendingRead, id: number): void {
    if (this.#isFinished(read)) {
      this.#pending.remove(id);
      this.#finish(read);
    } else if (read.quorum.reached) {
      this.#ask(read, id, Number.POSITIVE_INFINITY);
    }
  }

  #isFinished(read: PendingRead): boolean {
    return this.#hasEnoughAnswers(read) && this.#isFresh(read);
  }

  /** Whether this node's store now has what the client's session has seen, or something newer. */
  #isFresh(read: PendingRead): boolean {
    const { keyspace, slot, key, session } = read;
    if (this.#isNewEnough(keyspace, slot, key, session)) return true;
    // The process that wrote the version has kept it, or something newer. If it holds nothing, the key was deleted, and
    // the tombstone was collected since.
    const { atLeast, holders } = session!;
    return atLeast === undefined
      ? this.#silentHolder(read, holders) === undefined
      : this.#hasAnswered(read, atLeast.actor);
  }

  /** Whether this node's store alone shows that the session has seen nothing newer. */
  #isNewEnough(keyspace: Keyspace, slot: number, key: Uint8Array, session: SessionNeed | undefined): boolean {
    const { actors, clock, self } = this.#context;
    if (session === undefined) return true;
    const { atLeast, holders } = session;
    if (atLeast === undefined) return holders.every(holder => holder === self);
    const { store, collections } = keyspace;
    const held = seenIn(store, store.find(slot, store.hashOf(key), key));
    const isHeld = holdsAtLeast(store, actors, held, atLeast, clock.wallMs());
    if (!collections.has(slot, key) || atLeast.stamp <= store.flushedUpTo) return isHeld;
    const hasRecord = held !== undefined && isHeld;
    return (
      (hasRecord && this.liveHere(keyspace, slot, key) !== undefined) ||
      this.#hasFieldsSeen(keyspace, slot, key, atLeast, hasRecord)
    );
  }

  /**
   * Only the process that the session has seen them on can tell whether this node lacks fields. If that is dead, a field or
   * a record that is as new has to do.
   */
  #hasFieldsSeen(keyspace: Keyspace, slot: number, key: Uint8Array, seen: SeenVersion, hasRecord: boolean): boolean {
    const { actors, processes, self } = this.#context;
    if (seen.actor === self) return true;
    if (!hasRecord && keyspace.collections.records.index!.tallyOf(key)!.newest < seen.stamp) return false;
    const actor = actors.nameOf(seen.actor);
    const owner = keyspace.placement.replicasOf(slot).find(({ name }) => name === nodeOfActor(actor));
    return seen.stamp <= keyspace.agreement.upTo || owner?.isAwaited !== true || processes.isGone(actor);
  }

  /** A process that may have what the session has seen, and has not answered. One that does not own the key has nothing. */
  #silentHolder(read: PendingRead, holders: readonly ActorIndex[]): ActorIndex | undefined {
    return holders.find(holder => this.#placeOf(read, holder) >= 0 && !this.#hasAnswered(read, holder));
  }

  /** Whether exactly this process has answered with all its data. */
  #hasAnswered(read: PendingRead, actor: ActorIndex): boolean {
    const place = this.#placeOf(read, actor);
    if (place < 0 || (read.answered & ~read.rebuilding & (1 << place)) === 0) return false;
    return this.#context.processes.actorOf(read.owners[place]!.name) === this.#context.actors.nameOf(actor);
  }

  #placeOf({ owners }: PendingRead, actor: ActorIndex): number {
    const node = nodeOfActor(this.#context.actors.nameOf(actor));
    return owners.findIndex(({ name }) => name === node);
  }

  #hasEnoughAnswers(read: PendingRead): boolean {
    if (!read.quorum.reached) return false;
    const { keyspace, slot, hash, key } = read;
    // Only rebuilding replicas have answered, so every reachable one has to.
    if ((read.answered & ~read.rebuilding) === 0) return this.#allReachableAnswered(read);
    if (read.purpose === 'removal') {
      if ((this.liveHere(keyspace, slot, key) ?? this.collectionHere(keyspace, key)) !== undefined) return true;
    } else if (read.purpose === 'value') {
      const ref = keyspace.store.find(slot, hash, key);
      if (
        ref === 0
          ? read.quorum.need > 1 || keyspace.collections.has(slot, key)
          : !this.#isPrematurelyExpired(keyspace, ref)
      )
        return true;
    }
    return this.#allReachableAnswered(read);
  }

  #allReachableAnswered({ owners, answered }: PendingRead): boolean {
    return owners.every((peer, i) => (answered & (1 << i)) !== 0 || !peer.reachable);
  }

  #isPrematurelyExpired({ store }: Keyspace, ref: RecordRef): boolean {
    return ref !== 0 && store.isPrematurelyExpired(ref, this.#context.clock.wallMs());
  }

  #finish(read: PendingRead): void {
    if (read.otherFields.length > 0) {
      const done: ReadContinuation = result =>
        result.status === 'found' ? this.#readFields(read, result) : read.done(result);
      return this.#finish({ ...read, otherFields: NO_OTHERS, done });
    }
    if (read.quorum.need > 1) read.keyspace.reads.note(read.slot);
    if (this.#mustRepairFirst(read)) return this.#repairFirst(read);
    const stale = this.#staleReplicas(read);
    const newest = stale === 0 ? undefined : this.#newestHere(read);
    read.done(this.#everyReplicaAnswered(read) ? FOUND_BY_ALL : FOUND);
    // If the caller has written the key by now, the replicas have already been sent that write.
    if (newest !== undefined && newest === this.#newestHere(read)) this.#repair(read, stale);
  }

  /** Reads the fields in which other replicas differ. @param result that of the key itself. */
  #readFields(read: PendingRead, result: ReadResult): void {
    const { keyspace, slot, key, count, quorum, fields, otherFields, done } = read;
    this.comparisons.find(keyspace, key, fields, otherFields, fieldKeys => {
      if (typeof fieldKeys === 'string') return this.#readAgain(read, fieldKeys);
      const purpose = quorum.need === 1 ? 'newest' : 'value';
      let failure: ReadResult | undefined;
      const readOne = (fieldKey: Buffer, next: () => void): void => {
        if (!keyspace.placement.isHeldHere(slot)) failure ??= MOVED;
        if (failure !== undefined) return next();
        this.read(keyspace, { slot, key: fieldKey, need: count }, purpose, ofField => {
          if (ofField.status !== 'found') failure ??= ofField;
          next();
        });
      };
      forEachAtOnce(fieldKeys, MAX_FIELD_READS, readOne, () => done(failure ?? { ...result, didFieldsDiffer: true }));
    });
  }

  #mustRepairFirst(read: PendingRead): boolean {
    const { keyspace, slot, hash, key, count, quorum } = read;
    if (keyspace.policy.readRepair !== 'blocking' || quorum.need === 1) return false;
    if (this.#writes.quorumHeldBy(keyspace, slot, count, this.#holdersOf(read)).reached) return false;
    return keyspace.store.find(slot, hash, key) !== 0;
  }

  /** Brings the version to R replicas in each set before anybody is told about it. */
  #repairFirst(read: PendingRead): void {
    const { keyspace, slot, key, count, startedMs } = read;
    const found = this.liveHere(keyspace, slot, key);
    const repaired = { found: found && DetachedFound.copyOf(found, true) };
    this.#context.counters.blockingRepairs++;
    const waitedMs = this.#context.clock.monotonicMs() - startedMs;
    this.#writes.ensureHeld(keyspace, slot, key, count, this.#holdersOf(read), waitedMs, {
      complete: outcome => {
        if (outcome === NEWER_ELSEWHERE) return this.#readAgain(read, 'the key changes faster than replicas can agree');
        const everyReplicaAnswered = this.#everyReplicaAnswered(read);
        if (outcome.status === 'written') return read.done({ ...FOUND, everyReplicaAnswered, repaired });
        const reason = outcome.status === 'unavailable' ? outcome.reason : 'the disk of a replica refuses writes';
        read.done({ status: 'unavailable', reason, everyReplicaAnswered });
      },
    });
  }

  /** @param reason for the client, if there is no time left. */
  #readAgain(read: PendingRead, reason: string): void {
    const { keyspace, slot, key, count, session, fields, purpose, done, startedMs } = read;
    const { clock, limits } = this.#context;
    if (!keyspace.placement.isHeldHere(slot)) return done(MOVED);
    if (clock.monotonicMs() - startedMs >= limits.requestTimeoutMs) return this.#giveUp(read, reason);
    this.#read(keyspace, { slot, key, need: count, session, fields }, purpose, done, startedMs);
  }

  /** Bit i: owner i, another node, has all its data and has reported the version that is the newest now. */
  #holdersOf({ keyspace, slot, hash, key, owners, answered, rebuilding, held }: PendingRead): number {
    const newest = versionHeld(keyspace.store, keyspace.store.find(slot, hash, key));
    let holders = 0;
    for (const [i, peer] of owners.entries()) {
      const counts = !peer.isSelf && (answered & ~rebuilding & (1 << i)) !== 0;
      if (counts && isSameVersion(newest, held[i])) holders |= 1 << i;
    }
    return holders;
  }

  #everyReplicaAnswered({ owners, answered }: PendingRead): boolean {
    return bitsIn(answered) === owners.length;
  }

  #newestHere({ keyspace, slot, hash, key }: PendingRead): Stamp | undefined {
    const ref = keyspace.store.find(slot, hash, key);
    return ref === 0 ? undefined : keyspace.store.newestStampOf(ref);
  }

  /** Whether waiting is in vain: the process that had the version is dead, and all other living owners have answered. */
  #isLost(read: PendingRead): boolean {
    const { atLeast, holders } = read.session!;
    const { actors, processes } = this.#context;
    const missing = atLeast?.actor ?? this.#silentHolder(read, holders)!;
    const isDead = read.owners[this.#placeOf(read, missing)]?.isAwaited === false;
    return (
      (isDead || processes.isGone(actors.nameOf(missing))) &&
      read.owners.every((peer, i) => (read.answered & (1 << i)) !== 0 || !peer.isAwaited)
    );
  }

  #giveUpStale(read: PendingRead): void {
    const { atLeast, holders } = read.session!;
    const { actors } = this.#context;
    const nodeOf = (actor: ActorIndex): string => nodeOfActor(actors.nameOf(actor));
    const reason =
      atLeast === undefined
        ? `this session may have seen a newer version of the key on ${nodeOf(this.#silentHolder(read, holders)!)}, which does not answer`
        : `this session has seen a newer version of the key: ${nodeOf(atLeast.actor)} wrote it, and no replica in reach has it`;
    read.done({ status: 'stale', reason, everyReplicaAnswered: false });
  }

  #giveUp(read: PendingRead, reason: string): void {
    this.#context.counters.unavailable++;
    read.done({ status: 'unavailable', reason, everyReplicaAnswered: false });
  }

  /** Bit i: owner i has reported an older version than this node holds now, or none. */
  #staleReplicas({ keyspace, slot, hash, key, owners, answered, held }: PendingRead): number {
    const newest = versionHeld(keyspace.store, keyspace.store.find(slot, hash, key));
    if (newest === undefined) return 0;
    let stale = 0;
    for (let i = 0; i < owners.length; i++) {
      const isAnswer = (answered & (1 << i)) !== 0 && !owners[i]!.isSelf;
      if (isAnswer && !isSameVersion(newest, held[i])) stale |= 1 << i;
    }
    return stale;
  }

  /** Sends the newest version to the stale replicas. */
  #repair({ keyspace, slot, hash, key, owners }: PendingRead, stale: number): void {
    const { messages, epoch, counters } = this.#context;
    const record = keyspace.store.read(keyspace.store.find(slot, hash, key));
    const message = messages.encodeReplicate(0, epoch, keyspace.db, key, record);
    for (let i = 0; i < owners.length; i++) {
      if ((stale & (1 << i)) === 0) continue;
      counters.readRepairs++;
      this.#context.send(owners[i]!, message);
    }
  }
}

/** What the client is told of a read that has found nothing to answer with. */
export function failureOf({ status, reason }: ReadResult): Outcome {
  return status === 'stale' ? staleWithout(reason) : { status: 'unavailable', reason };
}
