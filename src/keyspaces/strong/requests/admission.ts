import { isOnScripts } from '../../../data/command-lookup.ts';
import { DEFAULT_SCRIPT_STEPS } from '../../../scripting/scripts/execution.ts';
import { OUT_OF_MEMORY, outOfMemoryOn } from '../../../store/operations/outcome.ts';
import { type BlockingRequest, bytesOf, type StrongRequest } from '../../strong-request.ts';
import { sizeErrorOf } from '../group/request-size.ts';
import type { CommandQueue } from './command-queue.ts';
import { errorReply } from './internal-request.ts';
import { adaptTo, mayNeedLaterVersion, versionForBlocking } from './old-versions.ts';
import type { ShardContext } from './shard-context.ts';
import { VersionGate } from './version-gate.ts';

const TOO_NEW = 'UNAVAILABLE a voter runs a version that cannot run this command or transaction: upgrade it first';

/**
 * Admission control on the client's node. It adapts a request to the group's log version, and rejects it if it is too
 * new, too large, or memory is full. All other requests enter the queue, in order.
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
    if (mayNeedLaterVersion(this.#shard.group.logVersion, this.#shard.policy.db, request))
      this.#submitWhenSettled(request);
    else if (this.gate.isHolding) this.gate.whenSettled(() => this.#submitNow(request));
    else this.#submitNow(request);
  }

  /** Adds the settings that a request's effect depends on, because other replicas may have different ones. */
  #withSettings(given: StrongRequest): StrongRequest {
    const { ttlMs, scriptSteps = DEFAULT_SCRIPT_STEPS } = this.#shard.policy;
    const request = ttlMs && !given.isRead ? { ...given, ttlMs } : given;
    return scriptSteps !== DEFAULT_SCRIPT_STEPS && isOnScripts(given) ? { ...request, scriptSteps } : request;
  }

  /** For a request whose meaning depends on the log version. It must not run while that is unknown. */
  #submitWhenSettled(request: StrongRequest): void {
    this.gate.whenSettled(isSettled => {
      if (isSettled) this.#submitNow(request);
      else request.complete(errorReply(`UNAVAILABLE ${this.#shard.view.unavailableReason()}`));
    });
  }

  #submitNow(given: StrongRequest): void {
    const version = this.#shard.group.logVersion;
    const request = adaptTo(version, this.#shard.policy.db, given);
    if (request === undefined) return given.complete(this.#tooNew());
    const mayGrowByScript = !request.mayGrow && !request.isRead && isOnScripts(request);
    const bytes = bytesOf(request);
    const sizeError = sizeErrorOf(version, request, bytes);
    if (sizeError !== undefined) return request.complete(errorReply(sizeError));
    const error = request.mayGrow || mayGrowByScript ? this.#checkMemory(bytes) : undefined;
    if (error === undefined) this.#queue.submit(request);
    // A script may free memory, so it runs, restricted.
    else if (mayGrowByScript) this.#queue.submit({ ...request, isOutOfMemory: true });
    else request.complete(errorReply(error));
  }

  #tooNew(): Buffer {
    return errorReply(this.#shard.view.hasLeader ? TOO_NEW : `UNAVAILABLE ${this.#shard.view.unavailableReason()}`);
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

  /** Calls back with an error if a voter's release cannot serve the blocking command. */
  admitBlocking(request: BlockingRequest, done: (error: Buffer | undefined) => void): void {
    const needed = versionForBlocking(this.#shard.policy.db, request);
    const isSupported = (): boolean => this.#shard.group.logVersion >= needed;
    if (isSupported()) done(undefined);
    else this.gate.whenSettled(() => done(isSupported() ? undefined : this.#tooNew()));
  }
}
