import type { Peer } from '../../../cluster/peers/peer.ts';
import { extraMs, type Request } from '../../../engine-host/strong-request.ts';
import { NOT_APPLIED } from '../../../raft/host/raft-member.ts';
import type { BatchDone, BatchOutcome } from '../../machine/requests/batch.ts';
import type { ShardContext } from './shard-context.ts';

interface InFlight {
  readonly peer: Peer;
  readonly isRead: boolean;
  deadlineMs: number;
  readonly done: BatchDone;
  /** For a search: called whenever the voter reports that it is still at work. */
  readonly keepAlive?: (() => void) | undefined;
}

/**
 * Forwards clients' requests to another node, if this node has no voter or its voter cannot serve.
 *
 * When a voter does not respond, the outcome of a write is unknown. So requests go only to a voter that served the
 * previous ones. The others are first probed with an empty read.
 */
export class RemoteVoter {
  readonly #shard: ShardContext;
  readonly #inFlight = new Map<number, InFlight>();
  /** The voters that served their last request or probe. */
  readonly #serving = new Set<Peer>();
  #lastId = 0;
  #busyUntilMs = Number.NEGATIVE_INFINITY;

  constructor(shard: ShardContext) {
    this.#shard = shard;
  }

  /** Forwards the requests to the first voter that is known to serve. If there is none yet, they are not applied. */
  run(isRead: boolean, requests: readonly Request[], done: BatchDone, keepAlive?: () => void): void {
    const voters = this.#shard.view.reachableOthers();
    if (voters.some(peer => this.#serving.has(peer) && this.#forward({ peer, isRead, done, keepAlive }, requests)))
      return;
    const pending = new Set([...this.#inFlight.values()].map(({ peer }) => peer));
    for (const peer of voters) if (!pending.has(peer)) this.#forward({ peer, isRead: true, done: () => {} }, []);
    done(NOT_APPLIED);
  }

  #forward(batch: Omit<InFlight, 'deadlineMs'>, requests: readonly Request[]): boolean {
    const { host, timeoutMs } = this.#shard;
    const id = ++this.#lastId;
    if (!this.#shard.send(batch.peer, { type: 'run', actor: host.actor, id, isRead: batch.isRead, requests }))
      return false;
    const deadlineMs = host.clock.monotonicMs() + timeoutMs + extraMs(requests);
    this.#inFlight.set(id, { ...batch, deadlineMs });
    return true;
  }

  running(from: Peer, id: number): void {
    const pending = this.#inFlight.get(id);
    if (pending?.peer !== from) return;
    pending.deadlineMs = this.#shard.host.clock.monotonicMs() + this.#shard.timeoutMs;
    pending.keepAlive?.();
  }

  ran(from: Peer, id: number, outcome: BatchOutcome): void {
    const pending = this.#inFlight.get(id);
    if (pending?.peer !== from) return;
    this.#inFlight.delete(id);
    if (outcome.status === 'applied') this.#serving.add(from);
    else this.#serving.delete(from);
    pending.done(outcome);
  }

  linkDown(peer: Peer): void {
    this.#serving.delete(peer);
    this.#fail(pending => pending.peer === peer);
  }

  /** While the voters apply a long entry, the timeouts restart, as in `Batcher`. */
  tick(): void {
    if (this.#inFlight.size === 0) return;
    const nowMs = this.#shard.host.clock.monotonicMs();
    if (this.#shard.view.isLeaderBusy) this.#busyUntilMs = nowMs + this.#shard.timeoutMs;
    if (nowMs >= this.#busyUntilMs) this.#fail(({ deadlineMs }) => deadlineMs <= nowMs);
  }

  /** The outcome of a write is then unknown. A read can be retried. */
  #fail(isLost: (pending: InFlight) => boolean): void {
    for (const [id, pending] of this.#inFlight) {
      if (!isLost(pending)) continue;
      this.#inFlight.delete(id);
      this.#serving.delete(pending.peer);
      pending.done({ status: pending.isRead ? 'not-applied' : 'unknown' });
    }
  }
}
