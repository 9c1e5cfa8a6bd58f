import type { RaftView } from '../../raft/host/raft-member.ts';
import type { SpilledLog } from '../../raft/host/spilled-log.ts';
import { type LogLimits, maxLogBytes } from './log-limits.ts';
import type { MemberKeys } from './member-keys.ts';

interface RetainingMember {
  readonly raft: RaftView | undefined;
  readonly keys: MemberKeys;
}

/** An index after which there are no entries. */
const NONE = Number.POSITIVE_INFINITY;

/**
 * Decides which entries a member keeps for others, beyond the tail of its log, and where.
 *
 *     for a member that         with a disk, up to               in memory, up to
 *     lags or is down           the size of the dataset          nothing
 *     is sent a snapshot        the same, or `maxBytes` if more  `maxLogBytes`
 *
 * Followers keep what the leader does, since they may be the next leader.
 */
export class LogRetention {
  /** Undefined without a disk. */
  spilled: SpilledLog | undefined;
  readonly #member: RetainingMember;
  readonly #limits: LogLimits;

  constructor(member: RetainingMember, limits: LogLimits) {
    this.#member = member;
    this.#limits = limits;
  }

  /** The first entry that this member can send. */
  get first(): number {
    return Math.min(this.#member.raft?.log.first ?? NONE, this.spilled?.first ?? NONE);
  }

  /** The entries after this index should stay in memory, up to `maxMemoryBytes`. Infinite if none need to. */
  get inMemoryAfter(): number {
    if (this.#prefersDisk) return NONE;
    const needed = this.#member.raft?.neededEntries ?? [];
    const kept = needed.filter(({ after, mayFollowSnapshot }) => mayFollowSnapshot && after + 1 >= this.first);
    return Math.min(this.#member.keys.outgoing.retainAfterIndex, ...kept.map(({ after }) => after));
  }

  get maxMemoryBytes(): number {
    return maxLogBytes(this.#limits, this.#datasetBytes);
  }

  /**
   * Whether the log is on course to reach its limit before a follower has its snapshot. The first quarter of the limit
   * is always allowed, the next half in proportion to the transfer's progress, and the last quarter is for writes in
   * flight.
   */
  get outgrowsSnapshots(): boolean {
    const { outgoing } = this.#member.keys;
    const [{ progress }, { raft }] = [outgoing, this.#member];
    if (progress === undefined || raft === undefined) return false;
    const share = this.#prefersDisk
      ? this.spilled!.bytesAfter(outgoing.retainAfterIndex) / this.#maxDiskBytes
      : raft.log.bytes / this.maxMemoryBytes;
    return share > 0.25 + 0.5 * progress;
  }

  /** Call this right before the entries up to this index leave memory. */
  dropping(raft: RaftView, upTo: number): void {
    if (this.spilled === undefined || upTo < raft.log.first) return;
    const after = this.#neededAfter(raft, this.spilled);
    if (after >= upTo) return this.spilled.clear();
    this.spilled.append(raft.log, Math.max(raft.log.first, after + 1), upTo);
    this.spilled.dropUpTo(this.#neededAfter(raft, this.spilled));
  }

  /** Deletes the files that are no longer needed, or no longer fit. */
  tick(): void {
    const [{ spilled }, { raft }] = [this, this.#member];
    if (spilled === undefined || spilled.isEmpty) return;
    spilled.tick();
    spilled.dropUpTo(raft === undefined ? NONE : this.#neededAfter(raft, spilled));
  }

  /** Call this when the member's log is replaced. */
  clear(): void {
    this.spilled?.clear();
  }

  /** The position of the slowest member that can catch up within the limits. Infinite if there is none. */
  #neededAfter(raft: RaftView, spilled: SpilledLog): number {
    const within = (maxBytes: number, index: number): number =>
      index + 1 >= this.first && spilled.bytesAfter(index) <= maxBytes ? index : NONE;
    // Beyond the size of the dataset, a snapshot is cheaper.
    const maxBytes = Math.min(this.#datasetBytes, spilled.capacityBytes);
    return Math.min(
      ...this.#member.keys.outgoing.positions.map(index => within(this.#maxDiskBytes, index)),
      ...raft.neededEntries.map(({ after, mayFollowSnapshot }) =>
        within(mayFollowSnapshot ? this.#maxDiskBytes : maxBytes, after),
      ),
    );
  }

  /** False if the disk is so full that memory holds more. */
  get #prefersDisk(): boolean {
    return this.#maxDiskBytes >= this.maxMemoryBytes;
  }

  get #maxDiskBytes(): number {
    return Math.min(Math.max(this.#limits.maxBytes, this.#datasetBytes), this.spilled?.capacityBytes ?? 0);
  }

  get #datasetBytes(): number {
    return this.#member.keys.machine.databases.usedBytes;
  }
}
