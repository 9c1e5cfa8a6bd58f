import type { Peer } from '../../cluster/peers/peer.ts';
import { isLocalLevel, type ReplicaCount } from '../../lib/replica-count.ts';
import { isSameVersion, type KnownVersion } from '../../storage/records/versions.ts';
import { isReady } from './replica-selection.ts';

/**
 * The purpose of a read, which determines when R responses are not enough.
 *
 * - `value`: if this node has nothing at R=1, or has expired the value prematurely, all owners are queried before the
 *   reply is nil.
 * - `removal`: all are queried until one has a live value. A DEL may skip its tombstone only if no owner has anything.
 * - `newest`: all are queried, because one of them has another version, or this node may have missed it.
 *
 * At a local level, "all" means the owners in this region.
 */
export type ReadPurpose = 'value' | 'removal' | 'newest';

/**
 * The state of a responding owner. Its record is merged in any case.
 *
 * - `complete`: it has all its data. The response counts towards R.
 * - `missing-tail`: it lost the last writes before a crash, but still counts (`Keyspace.countsForRead`).
 * - `rebuilding`: it may have lost a write that it acknowledged. The response does not count.
 */
export type ReplicaState = 'complete' | 'missing-tail' | 'rebuilding';

/** One owner of the slot in one read. */
export interface Owner {
  readonly peer: Peer;
  isQueried: boolean;
  /** Whether it has announced a large value. A second request would only queue a second copy. */
  isSending?: boolean;
  response: ReplicaState | 'none';
  /** The version that it has reported. */
  held: KnownVersion | undefined;
}

/** The key's state in the coordinator's store, with all responses so far merged in. */
export interface Merged {
  /** A live string or a collection. */
  readonly hasValue: boolean;
  /** Neither a record nor a field, not even a deleted one. */
  readonly isUnknown: boolean;
  /** `PackedRecords.isPrematurelyExpired`. */
  readonly isPrematurelyExpired: boolean;
}

/**
 * - `below-quorum`: fewer than R responses count.
 * - `inconclusive`: an owner that has not responded may have what the others lack.
 * - `decided`: the coordinator's store has the result.
 */
export type ReadDecision = 'below-quorum' | 'inconclusive' | 'decided';

/** Counts the responses to one read and decides when they suffice. The coordinator does the sending and waiting. */
export class ReadQuorum {
  /** In the order of the preference list, this node included. */
  readonly owners: readonly Owner[];
  /** R. */
  readonly need: number;
  readonly #level: ReplicaCount;
  #counted = 0;

  /** @param own this node's own state. */
  constructor(peers: readonly Peer[], need: number, own: ReplicaState, level: ReplicaCount = need) {
    this.need = need;
    this.#level = level;
    this.owners = peers.map(peer => ({ peer, isQueried: peer.isSelf, response: 'none', held: undefined }));
    for (const owner of this.owners) if (owner.peer.isSelf) this.add(owner, own, undefined);
  }

  /** The number of responses that count towards R. */
  get counted(): number {
    return this.#counted;
  }

  get reached(): boolean {
    return this.#counted >= this.need;
  }

  /** Whether the owner's response can count towards R. */
  counts({ peer }: Owner): boolean {
    return !peer.isRemote || this.#level !== 'local-quorum';
  }

  /** Whether the owner may be queried for R. At `local-one`, other regions stand in if this one has no usable owner. */
  isEligible(owner: Owner): boolean {
    if (this.#isInScope(owner)) return true;
    if (this.reached || !this.counts(owner)) return false;
    return this.owners.every(each => each.peer.isRemote || hasResponded(each) || !isReady(each.peer));
  }

  #isInScope({ peer }: Owner): boolean {
    return !peer.isRemote || !isLocalLevel(this.#level);
  }

  add(owner: Owner, response: ReplicaState, held: KnownVersion | undefined): void {
    if (response !== 'rebuilding' && this.counts(owner)) this.#counted++;
    owner.response = response;
    owner.held = held;
    if (owner.isSending) owner.isSending = false;
  }

  decide(purpose: ReadPurpose, merged: Merged): ReadDecision {
    if (!this.reached) return 'below-quorum';
    if (this.owners.some(isComplete) && this.#suffices(purpose, merged)) return 'decided';
    const isAwaited = this.owners.some(
      owner => !hasResponded(owner) && owner.peer.isResponsive && this.#isInScope(owner),
    );
    return isAwaited ? 'inconclusive' : 'decided';
  }

  #suffices(purpose: ReadPurpose, merged: Merged): boolean {
    switch (purpose) {
      case 'value':
        return !merged.isPrematurelyExpired && (this.need > 1 || !merged.isUnknown);
      case 'removal':
        return merged.hasValue;
      case 'newest':
        return false;
    }
  }

  /** The other owners that have reported another version than the newest, or none. */
  staleOwners(newest: KnownVersion): readonly Owner[] {
    return this.owners.filter(owner => !owner.peer.isSelf && hasResponded(owner) && !isSameVersion(newest, owner.held));
  }

  /** The other owners that are complete and have reported the newest version, as the bits of a `WriteQuorum`. */
  holdersOf(newest: KnownVersion): number {
    let holders = 0;
    for (const [i, owner] of this.owners.entries())
      if (!owner.peer.isSelf && isComplete(owner) && isSameVersion(newest, owner.held)) holders |= 1 << i;
    return holders;
  }
}

export function hasResponded({ response }: Owner): boolean {
  return response !== 'none';
}

function isComplete({ response }: Owner): boolean {
  return response === 'complete';
}
