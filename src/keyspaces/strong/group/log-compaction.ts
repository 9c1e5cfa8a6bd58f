import type { SnapshotMeta } from '../../../raft/snapshot.ts';
import type { GroupSnapshot } from '../../../raft-host/group-log.ts';
import type { Compaction, RaftMember, RaftView } from '../../../raft-host/raft-member.ts';
import type { MemberStatus } from '../messages.ts';
import type { BatchResult } from '../requests/batch.ts';
import { isCompactionDue, type LogLimits, maxLogBytes } from './log-limits.ts';
import type { MemberKeys } from './member-keys.ts';

interface CompactingMember extends Pick<RaftMember<BatchResult>, 'raft' | 'id' | 'isApplying'> {
  readonly leads: boolean;
  readonly lastApplied: number;
}

/** Decides when a member drops log entries, and which of them it retains for lagging followers. */
export class LogCompaction {
  readonly #member: CompactingMember;
  readonly #keys: MemberKeys;
  readonly #limits: LogLimits;
  /** The next compaction drops the entries up to this index, although the log is not long. */
  trimUpTo = 0;

  constructor(member: CompactingMember, keys: MemberKeys, limits: LogLimits) {
    this.#member = member;
    this.#keys = keys;
    this.#limits = limits;
  }

  /**
   * Compacts the older half of a long log. Followers that need a snapshot get one of the current state, and the entries
   * after it are retained until they have caught up.
   */
  takeSnapshot(raft: RaftView): Compaction | undefined {
    const { log } = raft;
    const isDue = isCompactionDue(this.#limits, log);
    if (this.#member.isApplying) return this.#takeReserved(raft);
    if (!isDue && !this.#keys.outgoing.isSnapshotNeeded) return this.trimUpTo > 0 ? this.#trim(raft) : undefined;
    const meta = raft.snapshotMeta();
    this.#keys.outgoing.begin(meta.index);
    if (meta.index === log.snapshot.index) return undefined;
    // By count alone, many short entries would keep a few large ones in memory.
    const half = Math.min(Math.floor((log.applied - log.first + 1) / 2), log.countLatest(log.bytes / 2));
    const retained =
      log.bytes > this.#maxLogBytes ? half : Math.max(half, log.applied - this.#keys.outgoing.retainAfterIndex);
    return { snapshot: snapshotAt(meta), retained };
  }

  /** The action that keeps the current state for voters that may need a snapshot; undefined if none does. */
  reservationFor(voters: () => readonly MemberStatus[]): (() => void) | undefined {
    const { raft, id: self } = this.#member;
    if (raft === undefined || raft.log.first <= 1) return undefined;
    const { first, snapshot } = raft.log;
    const lagging = voters().flatMap(({ id, applied }) => (id !== self && applied < first - 1 ? id : []));
    if (lagging.length === 0) return undefined;
    return () => this.#keys.outgoing.reserve(this.#member.lastApplied, lagging, snapshot.index);
  }

  /** Starts the snapshots that were reserved before the entries in progress. No entry is dropped. */
  #takeReserved(raft: RaftView): Compaction | undefined {
    const { snapshot, first } = raft.log;
    const index = this.#keys.outgoing.isSnapshotNeeded ? this.#keys.outgoing.beginReserved(snapshot.index) : undefined;
    if (index === undefined || index === snapshot.index) return undefined;
    return { snapshot: snapshotAt(raft.snapshotMeta(index)), retained: index - first + 1 };
  }

  #trim(raft: RaftView): Compaction | undefined {
    const { first, applied } = raft.log;
    const upTo = Math.min(this.trimUpTo, applied);
    this.trimUpTo = 0;
    if (upTo < first) return undefined;
    return { snapshot: snapshotAt(raft.snapshotMeta()), retained: applied - upTo };
  }

  /** Followers need the entries after this index once they have their snapshots. Infinite unless this member leads. */
  get retainAfterIndex(): number {
    return this.#member.leads ? this.#keys.outgoing.retainAfterIndex : Number.POSITIVE_INFINITY;
  }

  get #maxLogBytes(): number {
    return maxLogBytes(this.#limits, this.#keys.machine.databases.usedBytes);
  }

  /**
   * Whether the log is on course to reach its limit before a follower has its snapshot. The first quarter of the limit
   * is always allowed, the next half in proportion to the transfer's progress, and the last quarter is for writes in
   * flight.
   */
  get outgrowsSnapshots(): boolean {
    const { progress } = this.#keys.outgoing;
    if (progress === undefined || this.#member.raft === undefined) return false;
    return this.#member.raft.log.bytes > this.#maxLogBytes * (0.25 + 0.5 * progress);
  }
}

/** The persisted dataset doubles as the snapshot, so the log stores only its position. */
export function snapshotAt(meta: SnapshotMeta): GroupSnapshot {
  return { meta, bytes: Buffer.alloc(0) };
}
