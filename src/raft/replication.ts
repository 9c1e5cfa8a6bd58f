import type { MemberId } from './configuration.ts';
import { type Entry, entryBytes } from './entry.ts';
import type { LeaderContext } from './leader-context.ts';
import type { MessageOf, Shortage } from './messages.ts';
import type { EntryRun, NeededEntries } from './older-entries.ts';
import { Progress } from './progress.ts';

const MAX_PROBE_BYTES = 1 << 20;
/** The limit on messages in flight with older entries, whose memory is in addition to the log's. Oversized ones count more. */
const MAX_OLDER_INFLIGHT = 8;

/**
 * Tracks what each follower has, sends it what it lacks, and advances the commit index (§5.3, §5.4).
 *
 * Events only change the followers' progress; `flush` sends what follows from it. So all commands proposed since the
 * last effects share one message (batching), and more are sent before the reply to it (pipelining).
 */
export class Replication {
  readonly #context: LeaderContext;
  /** All members except the leader itself. */
  readonly #followers = new Map<MemberId, Progress>();

  constructor(context: LeaderContext) {
    this.#context = context;
    this.applyConfiguration();
  }

  /** Starts tracking new members and drops removed ones. */
  applyConfiguration(): void {
    const { id, log, limits, snapshots, predecessor } = this.#context;
    const { latest } = log.configurations;
    for (const member of latest.members()) {
      if (member === id || this.#followers.has(member)) continue;
      // The older entries may have been kept for any member but the last leader.
      const first = member === predecessor ? log.first : this.#first;
      this.#followers.set(member, new Progress(log.last + 1, limits.maxInflight, first - 1));
    }
    for (const member of this.#followers.keys()) if (!latest.isMember(member)) this.#followers.delete(member);
    snapshots.applyConfiguration(latest);
  }

  progressOf(member: MemberId): Progress | undefined {
    return this.#followers.get(member);
  }

  /** The last entry that a member is known to have on disk, equal to the leader's. */
  matchOf(member: MemberId): number {
    const { id, log } = this.#context;
    return member === id ? log.stable : (this.#followers.get(member)?.match ?? 0);
  }

  /** For each follower. */
  get neededEntries(): readonly NeededEntries[] {
    return Array.from(this.#followers.values(), ({ position, awaitedSnapshot }) => ({
      after: position,
      mayFollowSnapshot: awaitedSnapshot > 0,
    }));
  }

  /** The position of the slowest follower that can catch up from the log; undefined if it has all committed entries. */
  get #retention(): { readonly neededAfter: number } | undefined {
    const { commit } = this.#context.log;
    let neededAfter = commit;
    for (const { position } of this.#followers.values())
      if (position < neededAfter && position + 1 >= this.#first) neededAfter = position;
    return neededAfter < commit ? { neededAfter } : undefined;
  }

  /**
   * Commits what a majority has on disk (§5.3, §5.4.2).
   *
   * @param holders the followers with a read lease. They must have it too, and are told at once.
   * @returns whether the commit index has advanced.
   */
  advanceCommit(holders: readonly MemberId[]): boolean {
    const { log } = this.#context;
    let index = log.configurations.latest.reachedByMajority(member => this.matchOf(member));
    for (const holder of holders) index = Math.min(index, this.matchOf(holder));
    if (index <= log.commit || !this.isOwnTerm(index)) return false;
    log.commitTo(index);
    for (const holder of holders) this.awaitsCommit(holder, index);
    return true;
  }

  /**
   * Entries of earlier terms are never committed by counting replicas, only by committing a later entry of this term
   * (§5.4.2, figure 8).
   */
  isOwnTerm(index: number): boolean {
    const { log, term } = this.#context;
    return log.termAt(index) === term;
  }

  /** Whether a majority has responded since the last call. */
  checkQuorum(): boolean {
    const { id, log } = this.#context;
    const active = log.configurations.latest.reachedByMajority(member => {
      return member === id || this.#followers.get(member)?.isActive ? 1 : 0;
    });
    for (const progress of this.#followers.values()) progress.isActive = false;
    return active === 1;
  }

  /**
   * Whether a majority of the voters have no space for the first uncommitted entry. It would block all later ones, even
   * deletions. One of those voters can be elected instead, and drop it.
   */
  get isMajorityFull(): boolean {
    const { log } = this.#context;
    const isFull = (member: MemberId): number => {
      const progress = this.#followers.get(member);
      return Number(progress?.shortage === 'full' && progress.match <= log.commit);
    };
    return log.commit < log.last && log.configurations.latest.reachedByMajority(isFull) === 1;
  }

  onAppendReply({ from, index }: MessageOf<'append-reply'>): void {
    const progress = this.#followers.get(from);
    // An index beyond this log cannot be a response to this leader.
    if (progress === undefined || index > this.#context.log.last) return;
    progress.isActive = true;
    progress.accepted(index);
    if (progress.state !== 'snapshot') this.#context.snapshots.end(from);
    if (progress.awaitedSnapshot > 0 && index >= this.#context.log.snapshot.index) progress.awaitedSnapshot = 0;
  }

  onAppendRefused({ from, index, hintIndex, hintTerm, receiving }: MessageOf<'append-refused'>): void {
    const progress = this.#followers.get(from);
    if (progress === undefined) return;
    progress.isActive = true;
    const { log } = this.#context;
    if (receiving !== undefined && receiving <= log.last && progress.state === 'probe')
      return progress.awaitsSnapshot(receiving);
    const hint = log.latestPossibleMatch({ index: hintIndex, term: hintTerm });
    progress.refused(index, hint.index);
  }

  onHeartbeatReply({ from, last, shortage }: MessageOf<'heartbeat-reply'>): void {
    const progress = this.#followers.get(from);
    if (progress !== undefined) this.#onShortage(from, progress, shortage);
    if (last !== undefined) progress?.lost(last);
    progress?.onHeartbeatReply(this.#context.log.last);
    progress?.outgoing?.retry(this.#context.limits.electionTicks);
  }

  #onShortage(member: MemberId, progress: Progress, reported: Shortage | undefined): void {
    const { log, term, snapshots } = this.#context;
    // A snapshot must be ahead of the follower.
    const shortage = reported === 'needs-snapshot' && log.applied <= progress.match ? 'full' : reported;
    if (shortage === progress.shortage) return;
    progress.shortage = shortage;
    if (shortage === 'needs-snapshot') progress.needsSnapshot(snapshots.begin(member, term, log.snapshot));
    else if (shortage !== undefined) {
      snapshots.end(member);
      progress.rewind();
    }
  }

  onSnapshotReply({ from }: MessageOf<'snapshot-reply'>): void {
    const progress = this.#followers.get(from);
    if (progress !== undefined) progress.isActive = true;
  }

  /** Records that the follower is waiting to learn that `index` is committed. */
  awaitsCommit(member: MemberId, index: number): void {
    const progress = this.#followers.get(member);
    if (progress !== undefined) progress.awaitedCommit = Math.max(progress.awaitedCommit, index);
  }

  heartbeat(round: number, sentMs: number | undefined): void {
    const { log, send } = this.#context;
    for (const [member, { match }] of this.#followers)
      send(member, {
        type: 'heartbeat',
        commit: Math.min(match, log.commit),
        round,
        ...(sentMs !== undefined && { sentMs }),
        ...this.#retention,
      });
  }

  /** Sends each follower what it needs next. */
  flush(): void {
    for (const [member, progress] of this.#followers) {
      if (progress.state !== 'snapshot' && progress.shortage === undefined) this.#sendAppends(member, progress);
      if (progress.state === 'snapshot') this.#sendChunks(member, progress);
    }
  }

  #sendAppends(member: MemberId, progress: Progress): void {
    const { log, term, snapshots, send } = this.#context;
    while (this.#isDue(progress) && progress.canSend) {
      if (progress.next < this.#first)
        return progress.needsSnapshot(
          snapshots.resume(member, term, this.#first) ?? snapshots.begin(member, term, log.snapshot),
        );
      const run = this.#nextEntries(member, progress);
      if (run === undefined) return;
      const { prevTerm, entries: next } = run;
      const entries = progress.state === 'probe' && !fitsProbe(progress, next) ? [] : next;
      const prevIndex = progress.next - 1;
      send(member, { type: 'append', prevIndex, prevTerm, commit: log.commit, entries, ...this.#retention });
      progress.sent(prevIndex + entries.length, log.commit);
    }
  }

  /** The first entry that can be sent. */
  get #first(): number {
    const { log, older } = this.#context;
    return Math.min(log.first, older?.first ?? log.first);
  }

  /** Undefined if the follower has to wait for them. */
  #nextEntries(member: MemberId, { next, inflights, isAppendDue }: Progress): EntryRun | undefined {
    const { log, older, limits } = this.#context;
    if (next >= log.first)
      return { prevTerm: log.termAt(next - 1)!, entries: log.slice(next, log.last, limits.maxBatchBytes) };
    const run = older!.read(next, limits.maxBatchBytes, member);
    if (run === undefined) return undefined;
    const weight = Math.max(1, entryBytes(run.entries[0]!) / limits.maxBatchBytes);
    if (inflights.size * weight < MAX_OLDER_INFLIGHT) return run;
    // The reply to an empty append shows whether those in flight have arrived.
    return isAppendDue ? { prevTerm: run.prevTerm, entries: [] } : undefined;
  }

  #isDue(progress: Progress): boolean {
    const { log, limits } = this.#context;
    if (progress.isAppendDue || progress.next <= log.last) return true;
    const advertisedCommit = limits.broadcastsCommits ? log.commit : Math.min(log.commit, progress.awaitedCommit);
    return progress.sentCommit < advertisedCommit;
  }

  #sendChunks(member: MemberId, progress: Progress): void {
    const { log, term, snapshots } = this.#context;
    if (snapshots.sendChunks(member)) return;
    const outgoing = progress.outgoing!;
    // A newer snapshot has replaced this one. If it is not durable yet, the follower gets it later.
    if (outgoing.snapshot.index < log.snapshot.index)
      progress.needsSnapshot(snapshots.begin(member, term, log.snapshot));
    // Otherwise it is encoded again. Waiting at a later offset would send nothing, even after the follower restarts.
    else outgoing.restart();
    outgoing.wait();
  }
}

/** A probe is repeated at every heartbeat, so it carries no oversized entry, and none while a snapshot is in transit. */
function fitsProbe({ awaitedSnapshot }: Progress, entries: readonly Entry[]): boolean {
  return awaitedSnapshot === 0 && (entries.length !== 1 || entryBytes(entries[0]!) <= MAX_PROBE_BYTES);
}
