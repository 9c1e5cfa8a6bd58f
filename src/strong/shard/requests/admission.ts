import { isOnScripts } from '../../../commands/execution/command-lookup.ts';
import { isRun, type RequestSource, type StrongRequest } from '../../../engine-host/strong-request.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { errorReply } from '../../../protocol/resp/encoded-reply.ts';
import { DEFAULT_SCRIPT_STEPS } from '../../../scripting/scripts/execution.ts';
import { OUT_OF_MEMORY, outOfMemoryOn } from '../../../storage/operations/outcome.ts';
import { internalRequest } from '../../machine/requests/internal-request.ts';
import { fitsVersion } from '../../member/group-version.ts';
import { sizeErrorOf } from '../../member/request-size.ts';
import type { Batcher } from './batcher.ts';
import type { ShardContext } from './shard-context.ts';

const TOO_NEW = 'UNAVAILABLE a node runs a version that cannot run this command or transaction: upgrade it first';

/**
 * Admission control on the client's node. It rejects a request if it is too new for the group's log version, too large,
 * or memory or the disks are full.
 */
export class Admission {
  #isProbing = false;
  readonly #batcher: Batcher;
  readonly #shard: ShardContext;
  /** The least free memory that any voter has reported, in bytes. Cached until the next tick, to keep writes cheap. */
  #leastFreeBytes: number | undefined;

  constructor(shard: ShardContext, batcher: Batcher) {
    this.#shard = shard;
    this.#batcher = batcher;
  }

  /**
   * Whether the request needs a higher log version than this node knows, and that may be about to change: the node has
   * just started, or the cluster has the version and no entry has had it yet. Then try again at the next tick.
   */
  waitsForVersion(request: StrongRequest): boolean {
    const { group, view } = this.#shard;
    if (fitsVersion(group.versions.known, request)) return false;
    return !view.hasHeardLeader || group.versions.canRise;
  }

  /**
   * Adds the settings that the request's effect depends on, because other replicas may have different ones.
   *
   * @param bytes its `bytesOf`.
   * @param source undefined unless it is a client's.
   * @returns the reply if the request is rejected. The commands of a rejected run may still be admitted one by one.
   */
  admit(request: StrongRequest, bytes: number, source?: RequestSource): Buffer | undefined {
    const { policy, group, view, disk } = this.#shard;
    const { ttlMs, scriptSteps = DEFAULT_SCRIPT_STEPS } = policy;
    if (!fitsVersion(group.versions.known, request))
      return errorReply(view.hasLeader ? TOO_NEW : `UNAVAILABLE ${view.unavailableReason()}`);
    const hasScripts = isOnScripts(request);
    if (request.deadlineMs !== undefined && group.versions.known < SINCE.requestDeadlines)
      request.deadlineMs = undefined;
    if (ttlMs && !request.isRead) request.ttlMs = ttlMs;
    if (hasScripts && scriptSteps !== DEFAULT_SCRIPT_STEPS) request.scriptSteps = scriptSteps;
    // A script may free memory, so it runs, restricted.
    if (hasScripts && !request.mayGrow && !request.isRead) {
      // Earlier entries have no other way to restrict it on a full disk.
      const lacksRoom = group.versions.known < SINCE.diskLimits && bytes >= disk.room.bytes;
      request.isOutOfMemory = lacksRoom || this.#checkMemory(bytes) !== undefined;
    }
    if (request.isOutOfMemory && isRun(request)) return errorReply(OUT_OF_MEMORY.error);
    const error =
      sizeErrorOf(request, bytes, source, group.memberLimits) ??
      (request.mayGrow ? this.#checkMemory(bytes) : undefined) ??
      disk.errorOf(request, bytes);
    return error === undefined ? undefined : errorReply(error);
  }

  /** The `OOM` error if a voter cannot take this many more bytes. */
  #checkMemory(bytes: number): string | undefined {
    const { policy, group, eviction, view } = this.#shard;
    const { maxMemoryBytes, db } = policy;
    if (maxMemoryBytes > 0 && group.isVoter && !eviction.admits(bytes, this.#shard)) return OUT_OF_MEMORY.error;
    this.#leastFreeBytes ??= Math.min(...view.voters().map(peer => peer.freeBytes.get(db) ?? Number.POSITIVE_INFINITY));
    if (bytes < this.#leastFreeBytes) return undefined;
    const full = view.voters().filter(peer => view.hears(peer) && peer.lacksMemoryFor(db, bytes));
    return full.length === 0 ? undefined : outOfMemoryOn(full.map(({ name }) => name)).error;
  }

  tick(): void {
    this.#leastFreeBytes = undefined;
    if (!this.#isProbing && this.#shard.group.versions.canRaise) this.#raiseVersion();
  }

  /** An idle shard must not wait for a write, because its reads have the semantics of its last entry. */
  #raiseVersion(): void {
    this.#isProbing = true;
    // An entry without effect carries the new version.
    const probe = internalRequest('write', 0, [Buffer.from('ping')], () => {
      this.#isProbing = false;
    });
    this.#batcher.submit(probe);
  }
}
