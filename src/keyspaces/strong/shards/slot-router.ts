import { getOrCreate } from '../../../lib/get-or-create.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import { errorReply } from '../../../protocol/resp/encoded-reply.ts';
import type { NodeHost } from '../../engine-host.ts';
import type { RequestSource, StrongRequest } from '../../strong-request.ts';
import { type FlowPorts, RequestFlow } from './request-flow.ts';
import type { ScriptSharing } from './script-sharing.ts';
import { isSharded } from './shard-map.ts';
import type { ShardSet } from './shard-set.ts';

const STILL_MOVING = 'the slot is moving to another shard, and that has stalled: see COTERIE SHARDS';

/** A stalled transfer is aborted after one request timeout, and that may need an election. */
const TIMEOUT_FACTOR = 3;

/** Routes the requests of this node to their shards. Requests for frozen slots, or for a later log version, wait here. */
export class SlotRouter {
  readonly #ports: FlowPorts;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #flows = new WeakMap<RequestSource, RequestFlow>();
  /** The flows with requests to retry, and since when they have made no progress. */
  readonly #stalled = new Map<RequestFlow, { readonly sinceMs: number; readonly replies: number }>();

  constructor(shards: ShardSet, scripts: ScriptSharing, { clock, later }: NodeHost, timeoutMs: number) {
    this.#clock = clock;
    this.#timeoutMs = TIMEOUT_FACTOR * timeoutMs;
    this.#ports = { shards, scripts, later, stalled: flow => this.#noteStalled(flow) };
  }

  submit(request: StrongRequest): void {
    const { source } = request;
    const flow = source && getOrCreate(this.#flows, source, () => new RequestFlow(source, this.#ports));
    (flow ?? new RequestFlow(undefined, this.#ports)).submit(request);
  }

  #noteStalled(flow: RequestFlow): void {
    const { replies } = flow;
    if (this.#stalled.get(flow)?.replies !== replies)
      this.#stalled.set(flow, { sinceMs: this.#clock.monotonicMs(), replies });
  }

  /** Call this when the map has changed, and at each tick: a shard may adopt a map after this node. */
  retry(): void {
    if (this.#stalled.size === 0) return;
    const dueMs = this.#clock.monotonicMs() - this.#timeoutMs;
    for (const [flow, { sinceMs, replies }] of [...this.#stalled]) {
      const hasProgressed = flow.replies !== replies;
      if (hasProgressed && !flow.isStalled) this.#stalled.delete(flow);
      else if (hasProgressed || Math.max(sinceMs, this.#ports.shards.progressMs) > dueMs) flow.retry();
      else if (flow.awaitsRetry) flow.fail(this.#error());
    }
  }

  #error(): Buffer {
    const { view } = this.#ports.shards.root;
    if (!isSharded(this.#ports.shards.map)) return errorReply(`UNAVAILABLE ${view.unavailableReason()}`);
    return errorReply(
      `UNAVAILABLE ${view.hasHeardLeader ? STILL_MOVING : `the slot waits for shard 0: ${view.unavailableReason()}`}`,
    );
  }

  /** Fails the waiting requests now, as if they had timed out. */
  abort(): void {
    for (const flow of [...this.#stalled.keys()]) flow.fail(this.#error());
  }
}
