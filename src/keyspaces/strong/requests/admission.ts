import { isOnScripts } from '../../../data/command-lookup.ts';
import { DEFAULT_SCRIPT_STEPS } from '../../../scripting/scripts/execution.ts';
import { OUT_OF_MEMORY, outOfMemoryOn } from '../../../store/operations/outcome.ts';
import { bytesOf, type StrongRequest } from '../../strong-request.ts';
import { sizeErrorOf } from '../group/request-size.ts';
import { fitsVersion } from '../group/version-negotiation.ts';
import type { CommandQueue } from './command-queue.ts';
import { errorReply } from './internal-request.ts';
import type { ShardContext } from './shard-context.ts';
import { VersionGate } from './version-gate.ts';

const TOO_NEW = 'UNAVAILABLE a voter runs a version that cannot run this command or transaction: upgrade it first';

/**
 * Admission control on the client's node. It rejects a request if it is too new for the group's log version, too large,
 * or memory is full. All other requests enter the queue, in order.
 */
export class Admission {
  readonly gate: VersionGate;
  readonly #shard: ShardContext;
  readonly #queue: CommandQueue;
  readonly #keptBytes: () => number;
  /** The least free memory that any voter has reported, in bytes. Cached until the next tick, to keep writes cheap. */
  #leastFreeBytes: number | undefined;

  /** @param keptBytes `StrongCommands.keptBytes`. */
  constructor(shard: ShardContext, queue: CommandQueue, keptBytes: () => number) {
    this.#keptBytes = keptBytes;
    this.#shard = shard;
    this.#queue = queue;
    this.gate = new VersionGate(shard, queue);
  }

  submit(given: StrongRequest): void {
    const request = this.#withSettings(given);
    if (!fitsVersion(this.#shard.group.logVersion, request)) this.#submitWhenSettled(request);
    else if (this.gate.isHolding) this.gate.whenSettled(() => this.#submitNow(request));
    else this.#submitNow(request);
  }

  /** Adds the settings that a request's effect depends on, because other replicas may have different ones. */
  #withSettings(given: StrongRequest): StrongRequest {
    const { ttlMs, scriptSteps = DEFAULT_SCRIPT_STEPS } = this.#shard.policy;
    const request = ttlMs && !given.isRead ? { ...given, ttlMs } : given;
    return scriptSteps !== DEFAULT_SCRIPT_STEPS && isOnScripts(given) ? { ...request, scriptSteps } : request;
  }

  /** For a request that needs a later log version, which the group may be about to reach. */
  #submitWhenSettled(request: StrongRequest): void {
    const { group, view } = this.#shard;
    this.gate.whenSettled(isSettled => {
      if (isSettled && fitsVersion(group.logVersion, request)) return this.#submitNow(request);
      request.complete(errorReply(isSettled && view.hasLeader ? TOO_NEW : `UNAVAILABLE ${view.unavailableReason()}`));
    });
  }

  #submitNow(request: StrongRequest): void {
    const mayGrowByScript = !request.mayGrow && !request.isRead && isOnScripts(request);
    const bytes = bytesOf(request);
    const sizeError = sizeErrorOf(request, bytes);
    if (sizeError !== undefined) return request.complete(errorReply(sizeError));
    const error = request.mayGrow || mayGrowByScript ? this.#checkMemory(bytes) : undefined;
    if (error === undefined) this.#queue.submit(request);
    // A script may free memory, so it runs, restricted.
    else if (mayGrowByScript) this.#queue.submit({ ...request, isOutOfMemory: true });
    else request.complete(errorReply(error));
  }

  /** The `OOM` error if a voter cannot take this many more bytes. */
  #checkMemory(bytes: number): string | undefined {
    const { policy, group, eviction, view } = this.#shard;
    const { maxMemoryBytes, db } = policy;
    if (maxMemoryBytes > 0 && group.isVoter && !eviction.admits(bytes, this.#keptBytes)) return OUT_OF_MEMORY.error;
    this.#leastFreeBytes ??= Math.min(...view.voters().map(peer => peer.freeBytes.get(db) ?? Number.POSITIVE_INFINITY));
    if (bytes < this.#leastFreeBytes) return undefined;
    const full = view.voters().filter(peer => view.hears(peer) && peer.lacksMemoryFor(db, bytes));
    return full.length === 0 ? undefined : outOfMemoryOn(full.map(({ name }) => name)).error;
  }

  tick(): void {
    this.#leastFreeBytes = undefined;
  }
}
