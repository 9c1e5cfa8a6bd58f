import type { NodeHost } from '../../engine-host/engine-host.ts';
import { isRun, type Request } from '../../engine-host/strong-request.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { runInSlices } from '../../lib/steps.ts';
import { totalLength } from '../../lib/sum.ts';
import { OLDEST_PROPOSED_VERSION } from '../../protocol/redis/log-version.ts';
import { errorReply } from '../../protocol/resp/encoded-reply.ts';
import { NOT_APPLIED } from '../../raft/host/raft-member.ts';
import type { LocalRead } from '../../types/dataset/execution-context.ts';
import { type BatchDone, NEEDS_LEADER } from '../machine/requests/batch.ts';
import { countReplied } from '../machine/requests/run-reply.ts';
import type { SearchOutcome } from '../machine/search/search-queue.ts';
import { shardSearchOf } from '../machine/search/shard-search.ts';
import type { StateMachine } from '../machine/state-machine.ts';
import type { Group } from '../member/group.ts';
import { PendingWrites } from './pending-writes.ts';

const NEEDS_ENTRY = 'UNAVAILABLE the disk refuses writes, and this read is so long that it needs an entry in the log';

/** Serves reads from this node's voter without a log entry: by ReadIndex, under a lease, or stale for `READONLY`. */
export class Reads {
  readonly #group: Group;
  readonly #host: NodeHost;
  readonly #searchQueued: () => void;
  readonly #pendingWrites = new PendingWrites();
  /** The read requests that have needed no message. */
  localCount = 0;

  constructor(group: Group, host: NodeHost, searchQueued: () => void) {
    this.#group = group;
    this.#host = host;
    this.#searchQueued = searchQueued;
  }

  /** Runs read-only requests: at once if that is linearizable, otherwise with ReadIndex. */
  read(requests: readonly Request[], done: BatchDone): void {
    const leastMs = this.#timeOfLocalRead(requests);
    if (leastMs !== undefined) return this.#readNow(requests, leastMs, done);
    this.#group.whenUpToDate(isUpToDate => (isUpToDate ? this.#readNow(requests, undefined, done) : done(NOT_APPLIED)));
  }

  /** The least log time for reads that need no message; undefined if they do need one. */
  #timeOfLocalRead(requests: readonly Request[]): number | undefined {
    const index = this.#group.raft?.localReadIndex();
    if (index === undefined || !this.#hasReadableKeys) return undefined;
    const { machine, raft, lastApplied } = this.#group;
    const { time } = machine.databases.shared.context;
    return this.#pendingWrites.timeFor(requests, raft!.log, lastApplied, index, time, machine.feeds.all);
  }

  get #hasReadableKeys(): boolean {
    return this.#group.applier.isReadable && !this.#group.hasDiscardedKeys;
  }

  /**
   * Reads the dataset, or proposes the requests if they have to go through the log.
   *
   * @param leastMs as `#timeOfLocalRead`.
   */
  #readNow(requests: readonly Request[], leastMs: number | undefined, done: BatchDone): void {
    const { clock, machine } = this.#group;
    const local = { nowMs: Math.max(leastMs ?? 0, clock.readMs()), expiresKeys: false };
    // Commands have the semantics of the last applied entry. If an older release wrote that, a new entry updates them.
    const isOutdated = machine.databases.shared.context.logVersion < OLDEST_PROPOSED_VERSION;
    const joining = isOutdated ? undefined : this.#run(requests, local);
    if (joining === undefined) return this.#group.propose(requests, done);
    runInSlices(joining, this.#host.later, replies => {
      if (leastMs !== undefined) this.localCount += countReplied(requests, replies);
      // A node without a voter learns from the leader's polls that its replies may take a while.
      this.#group.allowTimeFor(totalLength(replies));
      done({ status: 'applied', replies });
    });
  }

  #run(requests: readonly Request[], local: LocalRead): ReturnType<StateMachine['read']> {
    return this.#group.machine.read(requests, local, this.#group.versions.known, this.#host.workingMemory.limits);
  }

  /** Serves `READONLY` connections with whatever this voter has applied, even without a leader. */
  readStale(requests: readonly Request[], done: BatchDone): void {
    this.#group.batching.readStale();
    const { isOnlyVoter, lastApplied, lastRestored, canServe } = this.#group;
    // The only voter is never stale, so after a restart it first applies its log.
    if (canServe && this.#hasReadableKeys && lastApplied >= Math.max(1, isOnlyVoter ? lastRestored : 0))
      this.#readWithoutLog(requests, NEEDS_LEADER, done);
    else done({ status: 'applied', replies: requests.map(() => NEEDS_LEADER) });
  }

  /** Call this only while `isCurrentWithoutDisk`. */
  readWithoutDisk(requests: readonly Request[], done: BatchDone): void {
    this.#readWithoutLog(requests, errorReply(NEEDS_ENTRY), done);
  }

  /**
   * Whether this is the only voter, and its disk rejects writes. No other member can have committed anything, so the
   * dataset is up to date once the restored log has been applied.
   */
  get isCurrentWithoutDisk(): boolean {
    const { isStuckOnDisk, lastApplied, lastRestored } = this.#group;
    return isStuckOnDisk && this.#group.isOnlyVoter && lastApplied >= lastRestored;
  }

  /** Like `read`, for a search, which runs between entries. @param keepAlive as in `QueuedSearch`. */
  search(request: Request, done: BatchDone, keepAlive: () => boolean): void {
    const group = this.#group;
    const giveUp = (): void => done(NOT_APPLIED);
    const queue = (local?: LocalRead): void => {
      group.machine.searches.add({ ...shardSearchOf(request), local, keepAlive, done: ended });
      this.#searchQueued();
    };
    const ended = (outcome: SearchOutcome): void => {
      if (outcome === 'aborted') return giveUp();
      if (typeof outcome === 'string')
        return group.propose([], ({ status }) => (status === 'applied' ? queue() : giveUp()));
      group.allowTimeFor(outcome.length);
      done({ status: 'applied', replies: [outcome] });
    };
    const expiresKeys = this.isCurrentWithoutDisk;
    const start = (): void => queue({ nowMs: group.clock.readMs(), expiresKeys });
    if (!expiresKeys && this.#timeOfLocalRead([request]) === undefined)
      return group.whenUpToDate(isUpToDate => (isUpToDate ? start() : giveUp()));
    this.localCount++;
    start();
  }

  /** @param refusal the reply to a command that would need the log. */
  #readWithoutLog(requests: readonly Request[], refusal: Buffer, done: BatchDone): void {
    const read = (some: readonly Request[]) =>
      this.#run(some, { nowMs: this.#group.clock.readMs(), expiresKeys: true });
    const end = (replies: readonly Buffer[]): void =>
      done({ status: 'applied', replies: requests.map((_, i) => replies[i] ?? NO_BYTES) });
    // Which command needs the log is unknown, so the batch ends after its first. A run comes back as single commands.
    const joining = read(requests) ?? (requests.length > 1 ? read(requests.slice(0, 1)) : undefined);
    if (joining === undefined) return end(isRun(requests[0]!) ? [] : [refusal]);
    runInSlices(joining, this.#host.later, replies => {
      this.localCount += countReplied(requests, replies);
      end(replies);
    });
  }
}
