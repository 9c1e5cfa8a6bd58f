import type { ActorIndex } from '../../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../../cluster/clocks/hybrid-clock.ts';
import { hasOneKey, type KeyOperation, type SessionRequirement } from '../../../commands/core/key-operation.ts';
import { readerOf } from '../../../lib/byte-reader.ts';
import { forEachLimit } from '../../../lib/for-each-limit.ts';
import { nodeOfActor } from '../../../lib/identifier.ts';
import { needsRead } from '../../../storage/operations/mutation.ts';
import type { RecordRef, RecordStore } from '../../../storage/record-store.ts';
import { holdsAtLeast, isVersionIn, type SeenVersion, seenIn } from '../../../storage/records/seen-version.ts';
import type { SessionState } from '../../session-state.ts';
import type { SeenCodec, SeenKey } from '../../wire/seen-codec.ts';
import type { FieldAcks } from '../coordinator/field-acks.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { hasArrived, mergeSeen, versionSeenHere } from './seen-here.ts';
import { SeenVersions } from './seen-versions.ts';

/** The dependencies that all sessions share. */
export interface SessionContext {
  readonly replication: ReplicationContext;
  readonly seen: SeenCodec;
  readonly fieldAcks: FieldAcks;
  /**
   * Calls back when the reachable owners have everything that this node has up to `upTo`, or after `session-timeout`.
   */
  awaitWatermark(keyspace: Keyspace, upTo: Stamp, done: () => void): void;
}

/** This many string versions fit into 400 bytes. */
const MAX_HERE = 12;
/** How many of the latest versions from other nodes are always kept. With as many again, strings take 12 KB. */
const LATEST_ELSEWHERE = 192;
/** How many earlier ones are kept while they have not arrived here. A link queues up to 1,024 long messages. */
const MAX_IN_TRANSIT = 4_096;
/** How many versions from other nodes a token carries. Its format allows 64 KiB per keyspace. */
const MAX_IN_TOKEN = 512;
const MAX_HOLDERS = 16;

/**
 * The versions that a session has seen in a keyspace with R = 1, for monotonic reads and read-your-writes.
 *
 * A replica's own store never goes back in time. So only a change of replica can violate the guarantees, and a version
 * matters only until all owners have it (`SyncWatermark`). The session tracks the others in two sets:
 *
 * - *elsewhere*: versions that this node may lack, because another node served them or they came with a session token.
 *   No operation may miss them. If there are too many, the session drops the older ones, except those that it knows to
 *   be in transit: a long message may be overtaken by thousands of replies.
 * - *here*: versions that this node served. Tokens and forwarded operations need them. If there are too many, the
 *   session drops them and records only that this process has them all. The process is then a *holder*: other nodes
 *   query it before they serve the session.
 */
export class LeaderlessSession implements SessionState {
  readonly #keyspace: Keyspace;
  readonly #context: ReplicationContext;
  readonly #shared: SessionContext;
  readonly #here = new SeenVersions();
  #elsewhere: SeenVersions | undefined;
  #maxElsewhere = 2 * LATEST_ELSEWHERE;
  /** The processes that hold versions which the session has seen but does not track individually. */
  #holders: readonly ActorIndex[] = [];
  /** This node's latest timestamp when it learned of the holders. One with a slow clock writes below the watermark. */
  #holdersKnownAt: Stamp = NO_STAMP;
  /** No version that the holders stand for has a later timestamp. */
  #holdersUpTo: Stamp = NO_STAMP;
  /**
   * Whether this process is a holder. The session then tracks no local versions, so busy connections cost almost
   * nothing.
   */
  #isHolder = false;
  /** This process was a holder, up to this timestamp, when the last token was made. */
  #heldUpTo: Stamp = NO_STAMP;
  /** Unlike the version in a coordinator's reply, one from a token may lack what the session has seen here. */
  #hasRestored = false;
  /** The latest timestamp of a dropped version that this node has. The first owner may lack one from a token. */
  #droppedUpTo: Stamp = NO_STAMP;
  /** Reused, so that a run carries it once. */
  #lastOverwrite: SessionRequirement | undefined;

  constructor(keyspace: Keyspace, shared: SessionContext) {
    this.#keyspace = keyspace;
    this.#context = shared.replication;
    this.#shared = shared;
  }

  /** The operation with what it must not miss. */
  require(operation: KeyOperation, isForwarded: boolean): KeyOperation {
    if (operation.kind === 'write' && !needsRead(operation.mutation))
      return { ...operation, session: this.#ofOverwrite() };
    const session = this.#requirementOf(operation, operation.key, isForwarded);
    if (operation.kind !== 'transaction' || hasOneKey(operation)) return { ...operation, session };
    const minimums = operation.keys.map(key => this.#requirementOf(operation, key, isForwarded).minimum);
    return { ...operation, session, minimums };
  }

  /** An overwrite only has to follow what the session has seen. */
  #ofOverwrite(): SessionRequirement {
    const afterStamp = this.#context.stamps.last;
    if (this.#lastOverwrite?.afterStamp !== afterStamp)
      this.#lastOverwrite = { minimum: undefined, holders: [], afterStamp };
    return this.#lastOverwrite;
  }

  /**
   * What an operation must not miss of this key. If it is forwarded, as to the slot's first owner, that includes the
   * untracked versions of this process: the operation may overtake their replication.
   */
  #requirementOf(operation: KeyOperation, key: Uint8Array, isForwarded: boolean): SessionRequirement {
    const { slot } = operation;
    const minimum = this.#versionOf(slot, key, isForwarded);
    // A transaction has one list of holders for all its keys.
    const holders = this.#holdersBeyond(hasOneKey(operation) ? minimum : undefined);
    const afterStamp = this.#context.stamps.last;
    if (!isForwarded || !this.#reliesOnLocalStore()) return { minimum, holders, afterStamp };
    return { minimum: minimum ?? this.#untrackedVersionOf(slot, key), holders, afterStamp };
  }

  /** The holders that may have more of a key than its tracked version. A later live string supersedes all they have. */
  #holdersBeyond(seen: SeenVersion | undefined): readonly ActorIndex[] {
    this.#dropSyncedHolders();
    if (this.#holders.length === 0 || seen === undefined || seen.fields !== undefined) return this.#holders;
    return seen.stamp > this.#holdersUpTo && seen.absentAtMs > this.#context.clock.wallMs() ? [] : this.#holders;
  }

  /**
   * Versions seen here matter if the operation is forwarded: it may belong to the first owner, another node may own the
   * slot by now, or this node may be rebuilding it or have a skewed clock.
   */
  #versionOf(slot: number, key: Uint8Array, isForwarded: boolean): SeenVersion | undefined {
    const { actors, clock } = this.#context;
    const hash = this.#keyspace.store.hashOf(key);
    const [elsewhere, tracked] = [this.#elsewhere?.get(slot, hash), this.#here.get(slot, hash)];
    const mayCoordinate = this.#keyspace.canReadLocally(slot) && clock.cannotTimestampReason === undefined;
    const needsBoth = isForwarded && elsewhere !== undefined && this.#hasRestored;
    if (mayCoordinate && !needsBoth) return elsewhere ?? tracked;
    const here = tracked ?? this.#untrackedVersionOf(slot, key);
    if (here === undefined) return elsewhere;
    const confirmed = this.#shared.fieldAcks.confirm(this.#keyspace, slot, here);
    return elsewhere === undefined ? confirmed : mergeSeen(actors, confirmed, elsewhere, clock.wallMs());
  }

  /** The session may have seen whatever this process has of a key that it does not track. */
  #untrackedVersionOf(slot: number, key: Uint8Array): SeenVersion | undefined {
    const { placement, syncWatermark, lastFlush } = this.#keyspace;
    if (!this.#reliesOnLocalStore() || !placement.ownsSlot(slot)) return undefined;
    const version = versionSeenHere(this.#context, this.#keyspace, slot, key) ?? lastFlush.seen;
    return version !== undefined && version.expiryStamp > syncWatermark.upTo ? version : undefined;
  }

  #reliesOnLocalStore(): boolean {
    return this.#holdsUntracked() || this.#droppedUpTo > this.#keyspace.syncWatermark.upTo;
  }

  /** Whether this process has served untracked versions that another owner may lack. */
  #holdsUntracked(): boolean {
    return this.#isHolder || this.#heldUpTo > this.#keyspace.syncWatermark.upTo;
  }

  /** Checks and records a read of the local record. @returns false if the session may have seen a newer version. */
  mayRead(store: RecordStore, slot: number, hash: number, ref: RecordRef): boolean {
    if (!this.#isNewEnough(store, slot, hash, ref)) return false;
    this.recordLocal(store, slot, hash, ref);
    return true;
  }

  /** Like `mayRead`, for a key that has fields and no record of its own. */
  mayReadFields(store: RecordStore, slot: number, hash: number, key: Uint8Array): boolean {
    if (!this.#isNewEnough(store, slot, hash, 0)) return false;
    this.recordLocalKey(slot, hash, key);
    return true;
  }

  /** Records a local read, write or miss of this key. */
  recordLocalKey(slot: number, hash: number, key: Uint8Array): void {
    if (this.#isHolder) return;
    const version = versionSeenHere(this.#context, this.#keyspace, slot, key) ?? this.#keyspace.lastFlush.seen;
    if (version !== undefined && this.#mustTrack(version.expiryStamp)) this.#here.set(slot, hash, version);
  }

  /** Like `recordLocalKey`, for a key without fields whose record is at hand. Allocates nothing if all owners have it. */
  recordLocal(store: RecordStore, slot: number, hash: number, ref: RecordRef): void {
    if (this.#isHolder) return;
    const stamp = ref === 0 ? store.flushedUpTo : store.records.newestStampOf(ref);
    if (this.#mustTrack(stamp)) this.#here.set(slot, hash, seenIn(store, ref) ?? this.#keyspace.lastFlush.seen!);
  }

  /** Records a local write of a value without an expiry. */
  recordWrite(slot: number, hash: number, stamp: Stamp): void {
    this.#elsewhere?.clearVersion(slot, hash);
    if (!this.#isHolder && this.#mustTrack(stamp)) this.#here.setValue(slot, hash, stamp, this.#context.self);
  }

  /** Whether a local version must be tracked individually. */
  #mustTrack(stamp: Stamp): boolean {
    const { upTo } = this.#keyspace.syncWatermark;
    if (stamp <= upTo) return false;
    if (this.#here.size < MAX_HERE) return true;
    this.#dropSynced();
    if (this.#here.size <= MAX_HERE / 2) return true;
    this.#here.clear();
    this.#isHolder = true;
    return false;
  }

  /** Drops the versions that all owners have. This node knows that only for the slots that it owns. */
  #dropSynced(): void {
    const { syncWatermark, placement } = this.#keyspace;
    this.#here.retain(({ expiryStamp }, slot) => expiryStamp > syncWatermark.upTo || !placement.ownsSlot(slot));
  }

  /** Records a version that another node has served; undefined if there was no record, or if all owners have it. */
  recordRemote(slot: number, hash: number, version: SeenVersion | undefined): void {
    if (version === undefined) return this.#elsewhere?.clearVersion(slot, hash);
    this.#observe(version.expiryStamp);
    // A first owner's record usually precedes its reply, and a holder stands for all that this node has.
    if (this.#isHolder && version.fields === undefined && this.#keyspace.canReadLocally(slot)) {
      const { store } = this.#keyspace;
      if (isVersionIn(store, store.firstWithHash(slot, hash), version)) return this.caughtUp(slot, hash);
    }
    if (this.#elsewhere !== undefined && this.#elsewhere.size >= this.#maxElsewhere) this.#dropOlder();
    this.#elsewhere ??= new SeenVersions();
    this.#elsewhere.set(slot, hash, version);
  }

  /** Only an owner of the key can tell whether a version has arrived. */
  #dropOlder(): void {
    const older = this.#elsewhereByAge();
    const latest = older.splice(-LATEST_ELSEWHERE);
    const needed: SeenKey[] = [];
    for (const seen of older) {
      if (!this.#keyspace.placement.ownsSlot(seen.slot)) continue;
      // An earlier version in `#here` would take its place.
      const hidesEarlier = this.#here.get(seen.slot, seen.hash) !== undefined;
      if (hidesEarlier || !hasArrived(this.#context, this.#keyspace, seen)) needed.push(seen);
      else if (this.#hasRestored) this.#droppedUpTo = Math.max(this.#droppedUpTo, seen.version.expiryStamp);
    }
    this.#elsewhere = new SeenVersions();
    for (const { slot, hash, version } of [...needed.slice(-MAX_IN_TRANSIT), ...latest])
      this.#elsewhere.set(slot, hash, version);
    this.#maxElsewhere = 2 * Math.max(LATEST_ELSEWHERE, this.#elsewhere.size);
  }

  #elsewhereByAge(): SeenKey[] {
    return [...(this.#elsewhere?.entries() ?? [])].sort((a, b) => a.version.expiryStamp - b.version.expiryStamp);
  }

  /** Another node has served this key with all the fields that the session has seen here. */
  servedElsewhere(slot: number, hash: number): void {
    if (this.#here.get(slot, hash)?.fields !== undefined) this.#here.clearVersion(slot, hash);
  }

  /** This node has everything that the session has seen of this key. */
  caughtUp(slot: number, hash: number): void {
    this.#elsewhere?.clearVersion(slot, hash);
  }

  #isNewEnough(store: RecordStore, slot: number, hash: number, ref: RecordRef): boolean {
    if (this.#elsewhere === undefined && this.#holders.length === 0) return true;
    const { clock, self } = this.#context;
    const seen = this.#elsewhere?.get(slot, hash);
    if (this.#holdersBeyond(seen).some(holder => holder !== self)) return false;
    if (seen === undefined) return true;
    if (seen.fields !== undefined) return false;
    if (!holdsAtLeast(store, ref, seen, clock.wallMs())) return false;
    this.caughtUp(slot, hash);
    return true;
  }

  /**
   * If every member owns every key, this node has all that the holders had once it has synced with them, and the
   * session no longer needs to query them.
   */
  #dropSyncedHolders(): void {
    if (this.#holders.length === 0 || this.#keyspace.syncWatermark.upTo < this.#holdersKnownAt) return;
    const { actors, peers, processes } = this.#context;
    const names = this.#holders.map(holder => actors.nameOf(holder));
    const arePresent = names.every(name => processes.actorOf(nodeOfActor(name)) === name);
    if (arePresent && this.#keyspace.placement.replicaCount === peers.length) this.#holders = [];
  }

  /** Encodes the session token. Untracked versions are first synced to the other owners, if they are reachable. */
  save(done: (part: Uint8Array | undefined) => void): void {
    if (this.#isHolder) {
      this.#isHolder = false;
      this.#heldUpTo = this.#context.stamps.last;
    }
    const end = (): void => this.#awaitFieldAcks(() => done(this.#encodeToken()));
    if (this.#heldUpTo <= this.#keyspace.syncWatermark.upTo) end();
    else this.#shared.awaitWatermark(this.#keyspace, this.#heldUpTo, end);
  }

  #awaitFieldAcks(done: () => void): void {
    const { fieldAcks } = this.#shared;
    const collections = [...this.#here.entries()].filter(({ version }) => version.fields !== undefined);
    forEachLimit(collections, MAX_HERE, ({ slot }, next) => fieldAcks.whenResponded(this.#keyspace, slot, next), done);
  }

  #encodeToken(): Uint8Array | undefined {
    const { self, stamps } = this.#context;
    this.#dropSyncedHolders();
    this.#dropSynced();
    const here = [...this.#here.entries()].map(key => ({
      ...key,
      version: this.#shared.fieldAcks.confirm(this.#keyspace, key.slot, key.version),
    }));
    const keys = [...here, ...this.#elsewhereByAge().slice(-MAX_IN_TOKEN)];
    const holders = this.#holdsUntracked() ? [...new Set([...this.#holders, self])] : this.#holders;
    // A node that is cut off has not seen this node's timestamps, and must still order later writes after them.
    const upTo = this.#holdsUntracked() ? stamps.last : this.#holdersUpTo;
    const heldUpTo = holders.length > 0 ? upTo : undefined;
    return keys.length + holders.length === 0
      ? undefined
      : Uint8Array.from(this.#shared.seen.encodeToken({ holders, keys, heldUpTo }));
  }

  restore(part: Buffer): void {
    const { actors, clock, stamps } = this.#context;
    const { holders, keys, heldUpTo } = this.#shared.seen.decodeToken(readerOf(part));
    this.#hasRestored = true;
    if (heldUpTo !== undefined) this.#observe(heldUpTo);
    this.#holders = [...new Set([...this.#holders, ...holders])].slice(-MAX_HOLDERS);
    if (holders.length > 0) {
      this.#holdersKnownAt = stamps.last;
      this.#holdersUpTo = Math.max(this.#holdersUpTo, heldUpTo ?? stamps.last);
    }
    for (const { slot, hash, version } of keys) {
      const known = this.#elsewhere?.get(slot, hash);
      this.recordRemote(slot, hash, known === undefined ? version : mergeSeen(actors, version, known, clock.wallMs()));
    }
  }

  /** Advances the HLC, so that the session's next write supersedes all that it has seen (invariant 2). */
  #observe(stamp: Stamp): void {
    const { clock, stamps } = this.#context;
    if (!clock.isTooFarAhead(stamp)) stamps.observe(stamp);
  }
}
