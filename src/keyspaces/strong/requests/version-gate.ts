import { Fifo } from '../../../lib/fifo.ts';
import type { Request } from '../../strong-request.ts';
import { fitsVersion } from '../group/version-negotiation.ts';
import type { CommandQueue } from './command-queue.ts';
import { errorReply, internalRequest } from './internal-request.ts';
import type { ShardContext } from './shard-context.ts';

/** An entry without effect, which carries the new version. */
const PROBE = [Buffer.from('ping')];

/**
 * Holds requests that need a higher log version than this node knows, for as long as that is about to change: the node
 * has just started, or all voters support the version and no entry has had it yet.
 */
export class VersionGate {
  readonly #shard: ShardContext;
  readonly #queue: CommandQueue;
  readonly #held = new Fifo<{ readonly untilMs: number; readonly proceed: (error?: Buffer) => void }>();
  #isProbing = false;
  /** Whether to raise the version without waiting for a request that needs it. */
  isEager = false;

  constructor(shard: ShardContext, queue: CommandQueue) {
    this.#shard = shard;
    this.#queue = queue;
  }

  get isHolding(): boolean {
    return !this.#held.isEmpty;
  }

  /** Whether the request has to wait for `whenSettled`. */
  holds(request: Request): boolean {
    return !fitsVersion(this.#shard.group.logVersion, request) && !this.#isSettled;
  }

  /** Calls back when the version has settled, or with an error when the timeout has passed. */
  whenSettled(proceed: (error?: Buffer) => void): void {
    this.#held.put({ untilMs: this.#shard.host.clock.monotonicMs() + this.#shard.timeoutMs, proceed });
  }

  get #isSettled(): boolean {
    return this.#shard.view.hasHeardLeader && !this.#shard.group.versions.canRise;
  }

  tick(): void {
    if ((this.isHolding || this.isEager) && !this.#isProbing && this.#shard.group.versions.canRise) {
      this.#isProbing = true;
      const probe = internalRequest('write', 0, PROBE, () => {
        this.#isProbing = false;
      });
      this.#queue.submit(probe);
    }
    if (!this.isHolding) return;
    if (this.#isSettled) this.#release(Number.POSITIVE_INFINITY, true);
    else this.#release(this.#shard.host.clock.monotonicMs(), false);
  }

  /** Lets all held requests time out now. */
  abort(): void {
    this.#release(Number.POSITIVE_INFINITY, false);
  }

  #release(dueMs: number, isSettled: boolean): void {
    for (let first = this.#held.peek(); first !== undefined && first.untilMs <= dueMs; first = this.#held.peek()) {
      this.#held.drop();
      first.proceed(isSettled ? undefined : errorReply(`UNAVAILABLE ${this.#shard.view.unavailableReason()}`));
    }
  }
}
