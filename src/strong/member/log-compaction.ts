import type { MemberId } from '../../raft/configuration.ts';
import type { GroupSnapshot } from '../../raft/host/group-log.ts';
import type { Compaction, RaftMember, RaftView } from '../../raft/host/raft-member.ts';
import type { SnapshotMeta } from '../../raft/snapshot.ts';
import type { BatchResult } from '../machine/requests/batch.ts';
import { COMPACT_ALONE_AFTER, isCompactionDue, type LogLimits } from './log-limits.ts';
import type { LogRetention } from './log-retention.ts';
import type { MemberKeys } from './member-keys.ts';

interface CompactingMember extends Pick<RaftMember<BatchResult>, 'raft' | 'id' | 'isApplying'> {
  readonly keys: MemberKeys;
  readonly retention: LogRetention;
  readonly lastApplied: number;
}

/** Decides when a member drops log entries from memory. */
export class LogCompaction {
  readonly #member: CompactingMember;
  readonly #limits: LogLimits;
  /** The next compaction drops the entries up to this index, although the log is not long. */
  trimUpTo = 0;

  constructor(member: CompactingMember, limits: LogLimits) {
    this.#member = member;
    this.#limits = limits;
  }

  takeSnapshot(raft: RaftView): Compaction | undefined {
    const { isUnsaved, disk } = this.#member.keys;
    const compaction = isUnsaved ? upTo(raft, disk!.gate.savedIndex) : this.#choose(raft);
    if (compaction !== undefined)
      this.#member.retention.dropping(raft, compaction.snapshot.meta.index - compaction.retained);
    return compaction;
  }

  /**
   * Has the next compaction drop what is retained for snapshots, if other work now needs that memory.
   *
   * @param isDiskShort whether to compact early. The disk keeps no entry before the snapshot, whatever memory retains.
   */
  tick(isDiskShort: boolean): void {
    const { raft, retention } = this.#member;
    if (raft === undefined) return;
    const { first, applied, snapshot, bytes, grownBytes } = raft.log;
    if (isDiskShort && grownBytes >= COMPACT_ALONE_AFTER) {
      const { compactAfter, compactAfterEntries } = this.#limits;
      const retained = Math.min(raft.log.countLatest(compactAfter / 2), compactAfterEntries >>> 1);
      this.trimUpTo = Math.max(this.trimUpTo, Math.min(Math.max(first, applied - retained), retention.inMemoryAfter));
    }
    const isRetaining = retention.inMemoryAfter >= first - 1 && retention.inMemoryAfter < snapshot.index;
    if (isRetaining && bytes - grownBytes > retention.maxMemoryBytes) this.trimUpTo = snapshot.index;
  }

  /**
   * Compacts the older half of a long log. Followers that need a snapshot get one of the current state, and the entries
   * after it are retained until they have caught up.
   */
  #choose(raft: RaftView): Compaction | undefined {
    const { log } = raft;
    const isDue = isCompactionDue(this.#limits, log);
    if (this.#member.isApplying) return this.#takeReserved(raft);
    if (!isDue && !this.#member.keys.outgoing.isSnapshotNeeded) return this.trimUpTo > 0 ? this.#trim(raft) : undefined;
    const meta = raft.snapshotMeta();
    this.#member.keys.outgoing.begin(meta.index);
    if (meta.index === log.snapshot.index) return undefined;
    // By count alone, many short entries would keep a few large ones in memory.
    const half = Math.min(Math.floor((log.applied - log.first + 1) / 2), log.countLatest(log.bytes / 2));
    const { inMemoryAfter, maxMemoryBytes } = this.#member.retention;
    const retained = log.bytes > maxMemoryBytes ? half : Math.max(half, log.applied - inMemoryAfter);
    return { snapshot: snapshotAt(meta), retained };
  }

  /** The action that keeps the current state for voters that may need a snapshot; undefined if none does. */
  reservationFor(appliedBy: (member: MemberId) => number): (() => void) | undefined {
    const { raft, id: self } = this.#member;
    if (raft === undefined || raft.log.first <= 1) return undefined;
    const { first, snapshot, configurations, commit } = raft.log;
    const lagging = configurations.at(commit).voters.filter(id => id !== self && appliedBy(id) < first - 1);
    if (lagging.length === 0) return undefined;
    return () => this.#member.keys.outgoing.reserve(this.#member.lastApplied, lagging, snapshot.index);
  }

  /** Starts the snapshots that were reserved before the entries in progress. No entry is dropped. */
  #takeReserved(raft: RaftView): Compaction | undefined {
    const index = this.#member.keys.outgoing.isSnapshotNeeded
      ? this.#member.keys.outgoing.beginReserved(raft.log.snapshot.index)
      : undefined;
    return index === undefined ? undefined : upTo(raft, index);
  }

  #trim(raft: RaftView): Compaction | undefined {
    const { first, applied } = raft.log;
    const last = Math.min(this.trimUpTo, applied);
    this.trimUpTo = 0;
    if (last < first) return undefined;
    return { snapshot: snapshotAt(raft.snapshotMeta()), retained: applied - last };
  }
}

/** Moves the snapshot to an applied entry. The disk then drops the entries up to it, and memory keeps them. */
function upTo(raft: RaftView, index: number): Compaction | undefined {
  const { snapshot, first, isDiscarded } = raft.log;
  if (isDiscarded || index <= snapshot.index) return undefined;
  return { snapshot: snapshotAt(raft.snapshotMeta(index)), retained: index - first + 1 };
}

/** The persisted dataset doubles as the snapshot, so the log stores only its position. */
export function snapshotAt(meta: SnapshotMeta): GroupSnapshot {
  return { meta, bytes: Buffer.alloc(0) };
}
