import type { MemberId } from '../../../raft/configuration.ts';
import type { RaftView } from '../../../raft-host/raft-member.ts';
import type { SpilledLog } from '../../../raft-host/spilled-log.ts';
import type { MemberStatus } from '../messages.ts';
import { type LogLimits, maxLogBytes } from './log-limits.ts';
import type { MemberKeys } from './member-keys.ts';

export interface RetentionPorts {
  /** The members and their progress, as the leader last reported it. */
  appliedByMembers(): readonly MemberStatus[];
  isReachable(member: MemberId): boolean;
}

interface RetainingMember {
  readonly raft: RaftView | undefined;
}

/** An index after which there are no entries. */
const NONE = Number.POSITIVE_INFINITY;

/** The entries that have left memory while a member was unreachable: those after `after`, up to `last`. */
interface Missed {
  after: number;
  readonly last: number;
}

/**
 * Decides which entries a member keeps for others, beyond the tail of its log, and where.
 *
 *     for a member that         with a disk, up to               in memory, up to
 *     lags or is down           the size of the dataset          nothing
 *     is sent a snapshot        the same, or `maxBytes` if more  `maxLogBytes`
 *
 * Followers keep them too, since they may be the next leader. They hear of the others' progress about a second late, so
 * they do that only for a member that has been unreachable.
 */
export class LogRetention {
  /** Undefined without a disk. */
  spilled: SpilledLog | undefined;
  readonly #member: RetainingMember;
  readonly #keys: MemberKeys;
  readonly #limits: LogLimits;
  readonly #ports: RetentionPorts;
  #missed = new Map<MemberId, Missed>();

  constructor(member: RetainingMember, keys: MemberKeys, limits: LogLimits, ports: RetentionPorts) {
    this.#member = member;
    this.#keys = keys;
    this.#limits = limits;
    this.#ports = ports;
  }

  /** The first entry that this member can send. */
  get first(): number {
    return Math.min(this.#member.raft?.log.first ?? NONE, this.spilled?.first ?? NONE);
  }

  /** The entries after this index should stay in memory, up to `maxMemoryBytes`. Infinite if none need to. */
  get inMemoryAfter(): number {
    const after = this.#keys.outgoing.retainAfterIndex;
    return after === NONE || this.#prefersDisk ? NONE : after;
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
    const { outgoing } = this.#keys;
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
    this.#trackAbsences(raft.id, upTo);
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
    this.#missed.clear();
  }

  #trackAbsences(self: MemberId, upTo: number): void {
    const before = this.#missed;
    this.#missed = new Map();
    for (const { id, applied } of this.#ports.appliedByMembers()) {
      const earlier = before.get(id);
      const open = earlier !== undefined && applied < earlier.last ? earlier : undefined;
      if (id !== self && !this.#ports.isReachable(id))
        this.#missed.set(id, { after: open?.after ?? this.first - 1, last: upTo });
      else if (open !== undefined) this.#missed.set(id, open);
    }
  }

  /** The position of the slowest member that can catch up within the limits. Infinite if there is none. */
  #neededAfter(raft: RaftView, spilled: SpilledLog): number {
    const within = (maxBytes: number, index: number): number =>
      index + 1 >= this.first && spilled.bytesAfter(index) <= maxBytes ? index : NONE;
    // Beyond the size of the dataset, a snapshot is cheaper.
    const maxBytes = Math.min(this.#datasetBytes, spilled.capacityBytes);
    const others = this.#ports.appliedByMembers().filter(({ id }) => id !== raft.id);
    return Math.min(
      ...this.#keys.outgoing.positions.map(index => within(this.#maxDiskBytes, index)),
      ...others.map(member => within(maxBytes, this.#positionOf(member, raft.matchOf(member.id)))),
    );
  }

  /** @param match 0 unless this member leads, and has heard from the other in its term. */
  #positionOf({ id, applied }: MemberStatus, match: number): number {
    const missed = this.#missed.get(id);
    if (missed === undefined) return match || NONE;
    // After a crash a member reports less than before, although its log has those entries.
    missed.after = Math.max(missed.after, applied, match);
    return match || (missed.after < missed.last ? missed.after : NONE);
  }

  /** False if the disk is so full that memory holds more. */
  get #prefersDisk(): boolean {
    return this.#maxDiskBytes >= this.maxMemoryBytes;
  }

  get #maxDiskBytes(): number {
    return Math.min(Math.max(this.#limits.maxBytes, this.#datasetBytes), this.spilled?.capacityBytes ?? 0);
  }

  get #datasetBytes(): number {
    return this.#keys.machine.databases.usedBytes;
  }
}
