import { isOnScripts } from '../../../data/command-lookup.ts';
import type { Clock } from '../../../ports/clock.ts';
import { DEFAULT_SCRIPT_STEPS } from '../../../scripting/scripts/execution.ts';
import { OUT_OF_MEMORY, outOfMemoryOn } from '../../../store/operations/outcome.ts';
import type { KeyspacePolicy } from '../../policy.ts';
import { type BlockingRequest, bytesOf, type StrongRequest } from '../../strong-request.ts';
import type { Evictor } from '../group/evictor.ts';
import type { Group } from '../group/group.ts';
import type { GroupView } from '../group/group-view.ts';
import { sizeErrorOf } from '../group/request-size.ts';
import type { CommandQueue } from './command-queue.ts';
import { errorReply, internalRequest } from './internal-request.ts';
import { adaptTo, mayNeedLaterVersion, versionForBlocking } from './old-versions.ts';
import { VersionGate } from './version-gate.ts';

const TOO_NEW = 'UNAVAILABLE a voter runs a version that cannot run this command or transaction: upgrade it first';

const PING = Buffer.from('ping');

export interface AdmissionParts {
  readonly policy: KeyspacePolicy;
  readonly group: Group;
  readonly view: GroupView;
  readonly eviction: Evictor;
  readonly queue: CommandQueue;
}

/**
 * Admission control on the client's node. It adapts a request to the group's log version, and rejects it if it is too
 * new, too large, or memory is full. All other requests enter the queue, in order.
 */
export class Admission {
  readonly gate: VersionGate;
  readonly #policy: KeyspacePolicy;
  readonly #group: Group;
  readonly #view: GroupView;
  readonly #eviction: Evictor;
  readonly #queue: CommandQueue;
  /** The least free memory that any voter has reported, in bytes. Cached at each tick, to keep writes cheap. */
  #leastFreeBytes = Number.POSITIVE_INFINITY;

  constructor({ policy, group, view, eviction, queue }: AdmissionParts, clock: Clock, timeoutMs: number) {
    this.#policy = policy;
    this.#group = group;
    this.#view = view;
    this.#eviction = eviction;
    this.#queue = queue;
    this.gate = new VersionGate({
      clock,
      timeoutMs,
      knowsLeader: () => view.hasHeardLeader,
      canRise: () => group.versions.canRise,
      probe: done => queue.submit(internalRequest('write', 0, [PING], done)),
    });
  }

  submit(given: StrongRequest): void {
    const request = this.#withSettings(given);
    if (mayNeedLaterVersion(this.#group.commandVersion, this.#policy.db, request))
      this.submitWhenSettled(() => request);
    else if (this.gate.isHolding) this.gate.whenSettled(() => this.#submitNow(request));
    else this.#submitNow(request);
  }

  /** Adds the settings that a request's effect depends on, because other replicas may have different ones. */
  #withSettings(given: StrongRequest): StrongRequest {
    const { ttlMs, scriptSteps = DEFAULT_SCRIPT_STEPS } = this.#policy;
    const request = ttlMs && !given.isRead ? { ...given, ttlMs } : given;
    return scriptSteps !== DEFAULT_SCRIPT_STEPS && isOnScripts(given) ? { ...request, scriptSteps } : request;
  }

  /** For a request whose meaning depends on the log version. It must not run while that is unknown. */
  submitWhenSettled(request: () => StrongRequest): void {
    this.gate.whenSettled(isSettled => {
      if (isSettled) this.#submitNow(request());
      else request().complete(errorReply(`UNAVAILABLE ${this.#view.unavailableReason()}`));
    });
  }

  #submitNow(given: StrongRequest): void {
    const version = this.#group.commandVersion;
    const request = adaptTo(version, this.#policy.db, given);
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
    return errorReply(this.#view.hasLeader ? TOO_NEW : `UNAVAILABLE ${this.#view.unavailableReason()}`);
  }

  /** The `OOM` error if a voter cannot take this many more bytes. */
  #checkMemory(bytes: number): string | undefined {
    const { maxMemoryBytes, db } = this.#policy;
    if (this.#group.isVoter && maxMemoryBytes > 0 && this.#group.machine.databases.usedBytes + bytes > maxMemoryBytes)
      if (bytes > maxMemoryBytes || !this.#eviction.canEvict) return OUT_OF_MEMORY.error;
    if (bytes < this.#leastFreeBytes) return undefined;
    const full = this.#view.voters().filter(peer => peer.lacksMemoryFor(db, bytes));
    return full.length === 0 ? undefined : outOfMemoryOn(full.map(({ name }) => name)).error;
  }

  refreshFreeMemory(): void {
    const freeBytes = this.#view.voters().map(peer => peer.freeBytes.get(this.#policy.db) ?? Number.POSITIVE_INFINITY);
    this.#leastFreeBytes = Math.min(...freeBytes);
  }

  /** Calls back with an error if a voter's release cannot serve the blocking command. */
  admitBlocking(request: BlockingRequest, done: (error: Buffer | undefined) => void): void {
    const needed = versionForBlocking(this.#policy.db, request);
    const isSupported = (): boolean => this.#group.commandVersion >= needed;
    if (isSupported()) done(undefined);
    else this.gate.whenSettled(() => done(isSupported() ? undefined : this.#tooNew()));
  }
}
