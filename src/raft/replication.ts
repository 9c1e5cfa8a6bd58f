import type { MemberId } from './configuration.ts';
import { entryBytes } from './entry.ts';
import type { LeaderContext } from './leader-context.ts';
import type { MessageOf } from './messages.ts';
import type { EntryRun } from './older-entries.ts';
import { Progress } from './progress.ts';
import { OutgoingSnapshot } from './snapshot-transfer.ts';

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
    const { id, log, limits, transfers } = this.#context;
    const { latest } = log.configurations;
    for (const member of latest.members()) {
      if (member === id || this.#followers.has(member)) continue;
      this.#followers.set(member, new Progress(log.last + 1, limits.maxInflight));
    }
    for (const member of this.#followers.keys()) if (!latest.isMember(member)) this.#followers.delete(member);
    for (const member of transfers.keys()) if (!latest.isMember(member)) transfers.delete(member);
  }

  progressOf(member: MemberId): Progress | undefined {
    return this.#followers.get(member);
  }

  /** The last entry that a member is known to have on disk, equal to the leader's. */
  matchOf(member: MemberId): number {
    const { id, log } = this.#context;
    return member === id ? log.stable : (this.#followers.get(member)?.match ?? 0);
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

  tick(): void {
    for (const { outgoing } of this.#followers.values()) outgoing?.tick();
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

  onAppendReply({ from, index }: MessageOf<'append-reply'>): void {
    const progress = this.#followers.get(from);
    // An index beyond this log cannot be a response to this leader.
    if (progress === undefined || index > this.#context.log.last) return;
    progress.isActive = true;
    progress.accepted(index);
    if (progress.state !== 'snapshot') this.#context.transfers.delete(from);
  }

  onAppendRefused({ from, index, hintIndex, hintTerm }: MessageOf<'append-refused'>): void {
    const progress = this.#followers.get(from);
    if (progress === undefined) return;
    progress.isActive = true;
    const hint = this.#context.log.latestPossibleMatch({ index: hintIndex, term: hintTerm });
    progress.refused(index, hint.index);
  }

  onHeartbeatReply({ from, last }: MessageOf<'heartbeat-reply'>): void {
    const progress = this.#followers.get(from);
    if (last !== undefined) progress?.lost(last);
    progress?.onHeartbeatReply(this.#context.log.last);
    progress?.outgoing?.onHeartbeatReply(this.#context.limits.electionTicks);
  }

  onSnapshotReply({ from, index, offset }: MessageOf<'snapshot-reply'>): void {
    const progress = this.#followers.get(from);
    if (progress === undefined) return;
    progress.isActive = true;
    if (progress.outgoing?.snapshot.index === index) progress.outgoing.wanted(offset);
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
      });
  }

  /** Sends each follower what it needs next. */
  flush(): void {
    for (const [member, progress] of this.#followers) {
      if (progress.state !== 'snapshot') this.#sendAppends(member, progress);
      if (progress.state === 'snapshot') this.#sendChunks(member, progress);
    }
  }

  #sendAppends(member: MemberId, progress: Progress): void {
    const { log, send } = this.#context;
    while (progress.canSend && this.#isDue(progress)) {
      if (progress.next < this.#first)
        return progress.needsSnapshot(this.#resumeTransfer(member) ?? this.#beginTransfer(member));
      const run = this.#nextEntries(member, progress);
      if (run === undefined) return;
      const { prevTerm, entries: next } = run;
      // A probe is repeated at every heartbeat, so it does not carry an oversized entry.
      const isTooLarge = progress.state === 'probe' && next.length === 1 && entryBytes(next[0]!) > MAX_PROBE_BYTES;
      const entries = isTooLarge ? [] : next;
      const prevIndex = progress.next - 1;
      send(member, { type: 'append', prevIndex, prevTerm, commit: log.commit, entries });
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

  #beginTransfer(member: MemberId): OutgoingSnapshot {
    const { log, transfers } = this.#context;
    const outgoing = new OutgoingSnapshot(log.snapshot);
    transfers.set(member, outgoing);
    return outgoing;
  }

  /** @returns the transfer of an earlier term, if the log still has the entries after its snapshot. */
  #resumeTransfer(member: MemberId): OutgoingSnapshot | undefined {
    const outgoing = this.#context.transfers.get(member);
    if (outgoing === undefined || outgoing.snapshot.index + 1 < this.#first) return undefined;
    outgoing.resume();
    return outgoing;
  }

  #sendChunks(member: MemberId, progress: Progress): void {
    const { log, limits, snapshots, send } = this.#context;
    const outgoing = progress.outgoing!;
    const { snapshot } = outgoing;
    while (outgoing.isDue && outgoing.bytesInTick < limits.snapshotBytesPerTick) {
      const { offset } = outgoing;
      const chunk = snapshots.read(snapshot.index, offset, limits.snapshotChunkBytes, member);
      if (chunk === undefined) {
        // A newer snapshot has replaced this one. If it is not durable yet, the follower gets it later.
        if (snapshot.index < log.snapshot.index) progress.needsSnapshot(this.#beginTransfer(member));
        // Otherwise it is encoded again. Waiting at a later offset would send nothing, even after the follower restarts.
        else outgoing.restart();
        return outgoing.wait();
      }
      send(member, { type: 'snapshot', chunk: { snapshot, offset, ...chunk } });
      outgoing.sent(chunk);
    }
  }
}
