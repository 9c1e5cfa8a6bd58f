import type { ActorIndex } from '../../../cluster/clocks/actors.ts';
import { nodeOfActor } from '../../../lib/identifier.ts';
import { NO_RECORD } from '../../../storage/record-store.ts';
import {
  holdsAtLeast,
  isAtLeast,
  type SeenFields,
  type SeenVersion,
  seenIn,
} from '../../../storage/records/seen-version.ts';
import { isSameDigest } from '../../crdt/field-buckets.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { type KeyRead, LocalRecordView, type PendingRead } from './pending-read.ts';
import { hasResponded, isComplete, type Owner } from './read-quorum.ts';

/**
 * Session guarantees (read your writes, monotonic reads): decides when a read may reply to a session, which must never
 * see an older version than before (invariant 7). Either the local store has what the session has seen, or the
 * processes on which it saw that have responded.
 *
 * A collection has no single version to compare. This node has all the fields that the session has seen
 *
 * - if its records have the same digest;
 * - if it merges those of the process that served the session;
 * - if they were shared (`FieldAcks`), and it merges those of all owners but one;
 * - if it merges those of all owners, and no former owner may have more. Anything still missing was lost with a node's
 *   memory or disk, and waiting would not recover it.
 */
export class SessionGuarantees {
  readonly #context: ReplicationContext;

  constructor(context: ReplicationContext) {
    this.#context = context;
  }

  /** Whether the local store alone proves that the session has seen nothing newer. */
  isSatisfiedLocally(keyspace: Keyspace, request: KeyRead): boolean {
    if (request.session === undefined) return true;
    const { minimum, holders } = request.session;
    const needsNoHolder = holders.every(holder => holder === this.#context.self);
    return needsNoHolder && (minimum === undefined || this.#hasLocally(keyspace, request, minimum));
  }

  #hasLocally(keyspace: Keyspace, request: KeyRead, minimum: SeenVersion): boolean {
    const { clock, self } = this.#context;
    const { store, collections } = keyspace;
    const here = new LocalRecordView(this.#context, keyspace, request);
    const { ref } = here;
    const { fields } = minimum;
    // The process that wrote the version could confirm the deletion too, but it may have stopped, or be far away.
    const mayBeCollected = ref === NO_RECORD && fields === undefined;
    if (mayBeCollected && keyspace.collected.supersedes(here.slot, store.hashOf(here.key), minimum)) return true;
    // A live string hides all fields.
    if (fields === undefined || here.hasString) return holdsAtLeast(store, ref, minimum, clock.wallMs());
    if (minimum.stamp <= store.flushedUpTo) return true;
    if (fields.digest === undefined) return false;
    return (
      minimum.actor === self || isSameDigest(fields.digest, collections.records.index?.statsOf(here.key)?.digestOfAll)
    );
  }

  /** The process whose response the read still needs; undefined if the session is satisfied. */
  awaitedBy(read: PendingRead): ActorIndex | undefined {
    return this.#missingVersion(read)?.actor ?? this.#missingHolder(read);
  }

  /** The session's minimum, unless the local store or the responses account for it. */
  #missingVersion(read: PendingRead): SeenVersion | undefined {
    const minimum = read.request.session?.minimum;
    if (minimum === undefined || this.#hasLocally(read.here.keyspace, read.request, minimum)) return undefined;
    const { actor, fields } = minimum;
    const isFound = fields === undefined ? this.#haveVersion(read, minimum) : this.#haveFields(read, actor, fields);
    return isFound ? undefined : minimum;
  }

  /** A holder that has yet to respond. One that does not own the key has nothing. */
  #missingHolder(read: PendingRead): ActorIndex | undefined {
    return read.request.session?.holders.find(
      holder =>
        holder !== this.#context.self && this.#ownerOf(read, holder) !== undefined && !this.#hasResponded(read, holder),
    );
  }

  /** Whether waiting is pointless: the awaited process is dead, and all other live owners have responded. */
  isLost(read: PendingRead): boolean {
    const { actors, processes } = this.#context;
    const awaited = this.awaitedBy(read)!;
    const isDead = this.#ownerOf(read, awaited)?.peer.isAwaited === false || processes.isGone(actors.nameOf(awaited));
    return isDead && haveLiveOwnersResponded(read);
  }

  /** The error text for the client. */
  reasonOf(read: PendingRead): string {
    const node = nodeOfActor(this.#context.actors.nameOf(this.awaitedBy(read)!));
    const missing = this.#missingVersion(read);
    if (missing?.fields !== undefined)
      return `this session has seen fields of the key on ${node}, and the reachable replicas may lack some`;
    return missing === undefined
      ? `this session may have seen a newer version of the key on ${node}, which does not answer`
      : `this session has seen a newer version of the key: ${node} wrote it, and no reachable replica has it`;
  }

  /** Whether the responses account for a version that the local record does not show. */
  #haveVersion(read: PendingRead, seen: SeenVersion): boolean {
    // The process that wrote the version holds it or a newer one. If it holds nothing, the key was deleted and the
    // tombstone garbage collected.
    if (this.#hasResponded(read, seen.actor)) return true;
    // A later counter may have been recreated after such a deletion, so a dead writer is not waited for.
    const { actors, clock } = this.#context;
    const { keyspace, ref } = read.here;
    return haveLiveOwnersResponded(read) && isAtLeast(actors, seenIn(keyspace.store, ref), seen, clock.wallMs());
  }

  /** Whether the owners that have responded have, between them, all the fields that the session has seen on `actor`. */
  #haveFields(read: PendingRead, actor: ActorIndex, { digest, isShared }: SeenFields): boolean {
    const isOfOneOwner = digest !== undefined && this.#ownerOf(read, actor) !== undefined;
    if (isOfOneOwner && this.#hasResponded(read, actor)) return true;
    const { keyspace, slot, hasString } = read.here;
    const missing = read.quorum.owners.length - witnessesOf(this.#context, read).length;
    // The deletion of a string that hides the fields here need not have been shared.
    if (isShared && !hasString) return missing <= 1;
    return missing === 0 && (isOfOneOwner || !keyspace.mayHaveUnownedRecords.has(slot));
  }

  /** Whether exactly this process has responded, with complete data. */
  #hasResponded(read: PendingRead, actor: ActorIndex): boolean {
    const { actors, processes } = this.#context;
    const owner = this.#ownerOf(read, actor);
    return owner !== undefined && isComplete(owner) && processes.actorOf(owner.peer.name) === actors.nameOf(actor);
  }

  #ownerOf({ quorum }: PendingRead, actor: ActorIndex): Owner | undefined {
    const node = nodeOfActor(this.#context.actors.nameOf(actor));
    return quorum.owners.find(({ peer }) => peer.name === node);
  }
}

function haveLiveOwnersResponded({ quorum }: PendingRead): boolean {
  return quorum.owners.every(owner => hasResponded(owner) || !owner.peer.isAwaited);
}

/** The live processes that have responded to the read with complete data, including this one. */
export function witnessesOf({ actors, processes }: ReplicationContext, { quorum }: PendingRead): readonly ActorIndex[] {
  const names = quorum.owners.filter(isComplete).flatMap(({ peer }) => processes.actorOf(peer.name) ?? []);
  return names.map(name => actors.intern(name));
}
