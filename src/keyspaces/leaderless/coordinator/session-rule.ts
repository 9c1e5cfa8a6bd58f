import { type ActorIndex, nodeOfActor } from '../../../clock/actors.ts';
import { holdsAtLeast, type SeenVersion, seenIn } from '../../../store/seen-version.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { type KeyRead, OwnCopy, type PendingRead } from './pending-read.ts';
import { hasAnswered, isComplete, type Owner } from './read-quorum.ts';

/**
 * When a read may answer a client's session, which must never see anything older than before (invariant 7). Either this
 * node's store has what the session has seen, or the processes on which it has seen that have answered.
 */
export class SessionRule {
  readonly #context: ReplicationContext;

  constructor(context: ReplicationContext) {
    this.#context = context;
  }

  /** Whether this node's store alone shows that the session has seen nothing newer. */
  isMetHere(keyspace: Keyspace, request: KeyRead): boolean {
    if (request.session === undefined) return true;
    const { atLeast, holders } = request.session;
    const { actors, clock, self } = this.#context;
    if (atLeast === undefined) return holders.every(holder => holder === self);
    const { store, collections } = keyspace;
    const here = new OwnCopy(this.#context, keyspace, request);
    const held = seenIn(store, here.ref);
    const isHeld = holdsAtLeast(store, actors, held, atLeast, clock.wallMs());
    if (!collections.has(here.slot, here.key) || atLeast.stamp <= store.flushedUpTo) return isHeld;
    const hasRecord = held !== undefined && isHeld;
    return (hasRecord && here.hasString) || this.#hasFieldsSeen(here, atLeast, hasRecord);
  }

  /** The process whose answer the read lacks; undefined if the session may be answered. */
  awaitedBy(read: PendingRead): ActorIndex | undefined {
    if (this.isMetHere(read.here.keyspace, read.request)) return undefined;
    const { atLeast, holders } = read.request.session!;
    // The process that wrote the version has kept it, or something newer. If it holds nothing, the key was deleted, and
    // the tombstone was collected since.
    if (atLeast !== undefined) return this.#hasAnswered(read, atLeast.actor) ? undefined : atLeast.actor;
    // A process that does not own the key has nothing.
    return holders.find(holder => this.#ownerOf(read, holder) !== undefined && !this.#hasAnswered(read, holder));
  }

  /** Whether waiting is in vain: the awaited process is dead, and all other living owners have answered. */
  isLost(read: PendingRead): boolean {
    const { actors, processes } = this.#context;
    const awaited = this.awaitedBy(read)!;
    const isDead = this.#ownerOf(read, awaited)?.peer.isAwaited === false || processes.isGone(actors.nameOf(awaited));
    return isDead && read.quorum.owners.every(owner => hasAnswered(owner) || !owner.peer.isAwaited);
  }

  /** For the client: why the read cannot answer. */
  reasonOf(read: PendingRead): string {
    const node = nodeOfActor(this.#context.actors.nameOf(this.awaitedBy(read)!));
    return read.request.session!.atLeast === undefined
      ? `this session may have seen a newer version of the key on ${node}, which does not answer`
      : `this session has seen a newer version of the key: ${node} wrote it, and no replica in reach has it`;
  }

  /**
   * Only the process that the session has seen them on can tell whether this node lacks fields. If that is dead, a field or
   * a record that is as new has to do.
   */
  #hasFieldsSeen({ keyspace, slot, key }: OwnCopy, seen: SeenVersion, hasRecord: boolean): boolean {
    const { actors, processes, self } = this.#context;
    if (seen.actor === self) return true;
    if (!hasRecord && keyspace.collections.records.index!.tallyOf(key)!.newest < seen.stamp) return false;
    const actor = actors.nameOf(seen.actor);
    const owner = keyspace.placement.replicasOf(slot).find(({ name }) => name === nodeOfActor(actor));
    return seen.stamp <= keyspace.agreement.upTo || owner?.isAwaited !== true || processes.isGone(actor);
  }

  /** Whether exactly this process has answered with all its data. */
  #hasAnswered(read: PendingRead, actor: ActorIndex): boolean {
    const { actors, processes } = this.#context;
    const owner = this.#ownerOf(read, actor);
    return owner !== undefined && isComplete(owner) && processes.actorOf(owner.peer.name) === actors.nameOf(actor);
  }

  #ownerOf({ quorum }: PendingRead, actor: ActorIndex): Owner | undefined {
    const node = nodeOfActor(this.#context.actors.nameOf(actor));
    return quorum.owners.find(({ peer }) => peer.name === node);
  }
}
