import { type ActorIndex, nodeOfActor } from '../../../clock/actors.ts';
import { NO_STAMP, type Stamp } from '../../../clock/hybrid-clock.ts';
import { forEachAtOnce } from '../../../lib/at-once.ts';
import { readerOf } from '../../../lib/byte-reader.ts';
import type { SessionNeed } from '../../../store/operation.ts';
import type { RecordRef, RecordStore } from '../../../store/record-store.ts';
import { holdsAtLeast, type SeenVersion, seenIn } from '../../../store/seen-version.ts';
import type { SessionMemory } from '../../session-memory.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { joinSeen } from './join-seen.ts';
import { versionSeenHere } from './seen-here.ts';
import { SeenVersions } from './seen-versions.ts';
import type { SessionContext } from './session-context.ts';

/** So many versions of strings fit into 400 bytes. */
const MAX_HERE = 12;
/** At most 12 KB for strings, and only for a session that has come from another node, or whose keys other nodes own. */
const MAX_ELSEWHERE = 384;
const MAX_HOLDERS = 16;

/**
 * What a session has seen of a keyspace in which replicas may answer alone.
 *
 * A replica's own store never goes back. So a step back needs another replica, and a version matters only until all
 * owners of the key have it (`Agreement`). Of the others the session remembers
 *
 * - *elsewhere*: what this node may lack, because another node has answered, or because the session came with a token.
 *   No operation may miss that.
 * - *here*: what this node had when it answered. Only tokens need it. If it becomes too much, the session forgets the
 *   versions and remembers that this process has them all. It is then a *holder*: another node asks it before it answers
 *   the session.
 */
export class LeaderlessMemory implements SessionMemory {
  readonly #keyspace: Keyspace;
  readonly #context: ReplicationContext;
  readonly #tools: SessionContext;
  readonly #here = new SeenVersions();
  #elsewhere: SeenVersions | undefined;
  /** Processes that have everything which the session has seen there and does not remember. */
  #holders: readonly ActorIndex[] = [];
  /** The greatest stamp that this node had seen when it learned of them. */
  #holdersKnownAt: Stamp = NO_STAMP;
  /** This process is a holder, and the session remembers nothing of it. So busy connections cost next to nothing. */
  #isHeldHere = false;
  /** It was one when the last token was made: up to this stamp. */
  #forgotten: Stamp = NO_STAMP;

  constructor(keyspace: Keyspace, tools: SessionContext) {
    this.#keyspace = keyspace;
    this.#context = tools.replication;
    this.#tools = tools;
  }

  /** What an operation on this key must not miss. */
  needOf(slot: number, hash: number): SessionNeed {
    this.#settleHolders();
    return { atLeast: this.#versionOf(slot, hash), holders: this.#holders, above: this.#context.stamps.last };
  }

  /** What the session has seen here matters if another node runs the operation: it may own the slot by now. */
  #versionOf(slot: number, hash: number): SeenVersion | undefined {
    const { actors, clock, guard } = this.#context;
    const [elsewhere, here] = [this.#elsewhere?.get(slot, hash), this.#here.get(slot, hash)];
    if (here?.fields === undefined) return elsewhere ?? here;
    if (this.#keyspace.answersAlone(slot) && guard.cannotTimestampReason === undefined) return elsewhere ?? here;
    const confirmed = this.#tools.copies.confirm(this.#keyspace, slot, here);
    return elsewhere === undefined ? confirmed : joinSeen(actors, confirmed, elsewhere, clock.wallMs());
  }

  /**
   * The session is about to be answered with this node's record.
   *
   * @returns false if it may have seen a newer one.
   */
  mayRead(store: RecordStore, slot: number, hash: number, ref: RecordRef): boolean {
    if ((this.#elsewhere !== undefined || this.#holders.length > 0) && !this.#isNewEnough(store, slot, hash, ref))
      return false;
    this.noteHere(store, slot, hash, ref);
    return true;
  }

  /** The session has read or written this key on this node, or found nothing. */
  noteKeyHere(slot: number, hash: number, key: Uint8Array): void {
    if (this.#isHeldHere) return;
    const version = versionSeenHere(this.#context, this.#keyspace, slot, key) ?? this.#keyspace.lastFlush.seen;
    if (version !== undefined && this.#mustName(version.expiryStamp)) this.#here.set(slot, hash, version);
  }

  /** The same for a key without fields, whose record has been found. It allocates nothing if all owners have that. */
  noteHere(store: RecordStore, slot: number, hash: number, ref: RecordRef): void {
    if (this.#isHeldHere) return;
    const stamp = ref === 0 ? store.flushedUpTo : store.newestStampOf(ref);
    if (this.#mustName(stamp)) this.#here.set(slot, hash, seenIn(store, ref) ?? this.#keyspace.lastFlush.seen!);
  }

  /** The session has written a value without an expiry on this node. */
  noteWritten(slot: number, hash: number, stamp: Stamp): void {
    this.#elsewhere?.forget(slot, hash);
    if (!this.#isHeldHere && this.#mustName(stamp)) this.#here.setValue(slot, hash, stamp, this.#context.self);
  }

  /** Whether a version of this node has to be remembered by itself. */
  #mustName(stamp: Stamp): boolean {
    const { upTo } = this.#keyspace.agreement;
    if (stamp <= upTo) return false;
    if (this.#here.size < MAX_HERE) return true;
    this.#forgetAgreed();
    if (this.#here.size <= MAX_HERE / 2) return true;
    this.#here.clear();
    this.#isHeldHere = true;
    return false;
  }

  /** What all owners have need not be remembered. This node knows that only of the slots that it owns. */
  #forgetAgreed(): void {
    const { agreement, placement } = this.#keyspace;
    this.#here.retain(({ expiryStamp }, slot) => expiryStamp > agreement.upTo || !placement.isHeldHere(slot));
  }

  /** Another node has answered with this version; undefined if there was no record, or if all owners have it. */
  noteElsewhere(slot: number, hash: number, version: SeenVersion | undefined): void {
    if (version === undefined) return this.#elsewhere?.forget(slot, hash);
    this.#observe(version.expiryStamp);
    this.#elsewhere ??= new SeenVersions();
    if (this.#elsewhere.size >= MAX_ELSEWHERE) {
      this.#elsewhere.retain(() => true);
      if (this.#elsewhere.size > MAX_ELSEWHERE / 2) this.#elsewhere.forgetOlderHalf();
    }
    this.#elsewhere.set(slot, hash, version);
  }

  /** Another node has answered with all the fields of this key that the session has seen here. */
  handedOn(slot: number, hash: number): void {
    if (this.#here.get(slot, hash)?.fields !== undefined) this.#here.forget(slot, hash);
  }

  /** This node has everything that the session has seen of this key. */
  caughtUp(slot: number, hash: number): void {
    this.#elsewhere?.forget(slot, hash);
  }

  #isNewEnough(store: RecordStore, slot: number, hash: number, ref: RecordRef): boolean {
    const { actors, clock, self } = this.#context;
    const seen = this.#elsewhere?.get(slot, hash);
    if (seen === undefined) {
      this.#settleHolders();
      return this.#holders.every(holder => holder === self);
    }
    if (seen.fields !== undefined) return false;
    if (!holdsAtLeast(store, actors, seenIn(store, ref), seen, clock.wallMs())) return false;
    this.caughtUp(slot, hash);
    return true;
  }

  /**
   * Where all members own all keys, this node has what the holders had as soon as it has agreed with all of them. It then
   * is one itself, as are the others.
   */
  #settleHolders(): void {
    if (this.#holders.length === 0 || this.#keyspace.agreement.upTo < this.#holdersKnownAt) return;
    const { actors, peers, processes } = this.#context;
    const names = this.#holders.map(holder => actors.nameOf(holder));
    const arePresent = names.every(name => processes.actorOf(nodeOfActor(name)) === name);
    if (arePresent && this.#keyspace.placement.replicaCount === peers.length) this.#holders = [];
  }

  /** What the session does not remember is first brought to the other owners, if they can be reached. */
  save(done: (part: Uint8Array | undefined) => void): void {
    if (this.#isHeldHere) {
      this.#isHeldHere = false;
      this.#forgotten = this.#context.stamps.last;
    }
    const end = (): void => this.#awaitCopies(() => done(this.#part()));
    if (this.#forgotten <= this.#keyspace.agreement.upTo) end();
    else this.#tools.agree(this.#keyspace, this.#forgotten, end);
  }

  #awaitCopies(done: () => void): void {
    const { copies } = this.#tools;
    const collections = [...this.#here.entries()].filter(({ version }) => version.fields !== undefined);
    forEachAtOnce(collections, MAX_HERE, ({ slot }, next) => copies.whenAnswered(this.#keyspace, slot, next), done);
  }

  #part(): Uint8Array | undefined {
    const { upTo } = this.#keyspace.agreement;
    const { self } = this.#context;
    this.#settleHolders();
    this.#forgetAgreed();
    const here = [...this.#here.entries()].map(key => ({
      ...key,
      version: this.#tools.copies.confirm(this.#keyspace, key.slot, key.version),
    }));
    const keys = [...here, ...(this.#elsewhere?.entries() ?? [])];
    const isAgreed = !this.#isHeldHere && this.#forgotten <= upTo;
    const holders = isAgreed ? this.#holders : [...new Set([...this.#holders, self])];
    return keys.length + holders.length === 0
      ? undefined
      : Uint8Array.from(this.#tools.seen.encodeToken({ holders, keys }));
  }

  restore(part: Buffer): void {
    const { actors, clock, stamps } = this.#context;
    const { holders, keys } = this.#tools.seen.decodeToken(readerOf(part));
    this.#holders = [...new Set([...this.#holders, ...holders])].slice(-MAX_HOLDERS);
    if (holders.length > 0) this.#holdersKnownAt = stamps.last;
    for (const { slot, hash, version } of keys) {
      const known = this.#elsewhere?.get(slot, hash);
      this.noteElsewhere(slot, hash, known === undefined ? version : joinSeen(actors, version, known, clock.wallMs()));
    }
  }

  /** This node may stamp the session's next write, which supersedes all that it has seen (invariant 2). */
  #observe(stamp: Stamp): void {
    const { guard, stamps } = this.#context;
    if (!guard.isTooFarAhead(stamp)) stamps.observe(stamp);
  }
}
