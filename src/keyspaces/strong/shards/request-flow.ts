import { Fifo } from '../../../lib/fifo.ts';
import { getOrCreate } from '../../../lib/get-or-create.ts';
import { MINUS } from '../../../resp/ascii.ts';
import type { RequestSource, StrongRequest } from '../../strong-request.ts';
import { errorReply } from '../requests/internal-request.ts';
import { refusalOf, scopeOf } from './request-scope.ts';
import type { ScriptSharing } from './script-sharing.ts';
import { isSharded, ROOT_SHARD, type ShardId, type ShardMap, serverOf } from './shard-map.ts';
import type { ShardSet } from './shard-set.ts';
import { isNotServed, NOT_SERVED } from './shard-state.ts';
import { type Part, splitByKeys, splitBySlots } from './split-request.ts';

export interface FlowPorts {
  readonly shards: ShardSet;
  readonly scripts: ScriptSharing;
  /** The flow has requests that wait for `retry`. */
  stalled(flow: RequestFlow): void;
}

interface Routed {
  readonly request: StrongRequest;
  /** Its position among the connection's requests. The parts of a request share it. */
  readonly order: number;
  readonly hasSharedScripts?: boolean;
}

const MAX_PART_BYTES = 32 << 20;

/** A connection as the queue of one shard sees it. */
class Channel implements RequestSource {
  /** `Routed.order` of the requests in flight. */
  readonly orders = new Fifo<number>();
  readonly #client: RequestSource;
  readonly #all: ReadonlyMap<ShardId, Channel>;

  constructor(client: RequestSource, all: ReadonlyMap<ShardId, Channel>) {
    this.#client = client;
    this.#all = all;
  }

  /** Replies are sent in order, so those of a fast shard would pile up behind one of a slow shard. */
  get isCongested(): boolean {
    if (this.#client.isCongested) return true;
    if (this.#all.size === 1 || this.#client.hasReplyBacklog !== true) return false;
    const oldest = this.orders.peek() ?? 0;
    return this.#all.values().some(({ orders }) => (orders.peek() ?? oldest) < oldest);
  }
}

/**
 * The requests of one connection on their way to the shards. Those for one slot run in the order sent.
 *
 * All requests in flight were routed by the same map, so those for one slot are in one queue. When a shard turns one
 * away, or the map changes, the flow stalls: it sends nothing more, waits for the requests in flight, and then routes
 * those that have not run again, in their original order.
 */
export class RequestFlow implements RequestSource {
  /** The number of requests and parts that have ended. */
  replies = 0;
  readonly #client: RequestSource;
  readonly #ports: FlowPorts;
  readonly #needsAdmission: boolean;
  readonly #channels = new Map<ShardId, Channel>();
  readonly #newChannel = (): Channel => new Channel(this, this.#channels);
  readonly #unsent = new Fifo<Routed>();
  /** Requests that have not run, and precede those in `#unsent`. */
  #returned: Routed[] = [];
  #map: ShardMap;
  #lastOrder = 0;
  #inFlight = 0;
  /** The replies to parts that wait for the other parts of their requests. */
  #partBytes = 0;
  #isSending = false;
  #isSharingScripts = false;
  #isRecalling = false;

  constructor(client: RequestSource, ports: FlowPorts, needsAdmission: boolean) {
    this.#client = client;
    this.#ports = ports;
    this.#needsAdmission = needsAdmission;
    this.#map = ports.shards.map;
  }

  get isCongested(): boolean {
    return this.#client.isCongested;
  }

  get hasReplyBacklog(): boolean {
    return this.#partBytes >= MAX_PART_BYTES || this.#client.hasReplyBacklog === true;
  }

  get isStalled(): boolean {
    return this.#returned.length > 0;
  }

  /** Whether the flow is stalled, and waits for nothing that has a timeout of its own. */
  get awaitsRetry(): boolean {
    return this.isStalled && this.#inFlight === 0 && !this.#isSharingScripts;
  }

  submit(request: StrongRequest): void {
    this.#unsent.put({ request, order: ++this.#lastOrder });
    this.#sendAll();
  }

  retry(): void {
    if (!this.awaitsRetry) return;
    for (const routed of this.#takeWaiting()) this.#unsent.put(routed);
    this.#sendAll();
  }

  /** Replies to all requests that are not in flight. */
  fail(error: Buffer): void {
    for (const { request } of this.#takeWaiting()) this.#reply(request, error, true);
  }

  #takeWaiting(): readonly Routed[] {
    const waiting = this.#returned.sort((a, b) => a.order - b.order);
    this.#returned = [];
    for (; !this.#unsent.isEmpty; this.#unsent.drop()) waiting.push(this.#unsent.peek()!);
    return waiting;
  }

  #sendAll(): void {
    // A request may complete synchronously, and its session then submits the next.
    if (this.#isSending) return;
    this.#isSending = true;
    try {
      while (!this.#unsent.isEmpty && !this.isStalled && !this.#isSharingScripts) {
        const routed = this.#unsent.peek()!;
        this.#unsent.drop();
        this.#route(routed);
      }
    } finally {
      this.#isSending = false;
    }
  }

  #route(routed: Routed): void {
    const { shards } = this.#ports;
    if (this.#map !== shards.map) {
      if (this.#inFlight > 0) return this.#stall(routed);
      this.#map = shards.map;
      this.#channels.clear();
    }
    if (isSharded(this.#map)) return this.#routeBySlot(routed);
    const refusal = refusalOf(routed.request);
    if (refusal !== undefined) shards.countRefusal(refusal.command);
    this.#send(ROOT_SHARD, routed);
  }

  #routeBySlot(routed: Routed): void {
    const { request, order } = routed;
    const scope = scopeOf(request);
    if (scope.kind === 'refused') return this.#reply(request, errorReply(scope.error));
    if (scope.kind === 'scripts') return this.#changeScripts(routed);
    if (scope.kind === 'keys') return this.#sendParts(splitByKeys(this.#map, request, scope.step), order);
    if (scope.kind === 'slots') return this.#sendParts(splitBySlots(this.#map, request, scope.ranges), order);
    const sources = routed.hasSharedScripts ? undefined : this.#ports.scripts.unsharedIn(request);
    if (sources !== undefined) this.#shareFirst(sources, routed);
    else this.#send(scope.kind === 'slot' ? serverOf(this.#map, scope.slot) : ROOT_SHARD, routed);
  }

  #shareFirst(sources: readonly Buffer[], routed: Routed): void {
    this.#isSharingScripts = true;
    this.#stall({ ...routed, hasSharedScripts: true });
    this.#ports.scripts.shareSources(sources, () => {
      this.#isSharingScripts = false;
      this.retry();
      this.#sendAll();
    });
  }

  /** The change takes effect after the connection's earlier requests and before its later ones, in all shards. */
  #changeScripts(routed: Routed): void {
    if (this.#inFlight > 0) return this.#stall(routed);
    const { request, order } = routed;
    const end = (reply: Buffer): void => {
      this.#isSharingScripts = false;
      request.complete(reply);
      this.#sendAll();
    };
    const complete = (reply: Buffer): void => {
      if (reply[0] === MINUS) return end(reply);
      this.#ports.scripts.shareChange(problem =>
        end(
          problem === undefined
            ? reply
            : errorReply(`INDETERMINATE the change has not reached all shards yet: ${problem}`),
        ),
      );
    };
    this.#isSharingScripts = true;
    this.#send(ROOT_SHARD, { request: { ...request, complete }, order });
  }

  #sendParts(parts: readonly Part[], order: number): void {
    let [left, heldBytes] = [parts.length, 0];
    for (const { shard, request } of parts) {
      const complete = (reply: Buffer): void => {
        this.#partBytes += --left === 0 ? -heldBytes : reply.length;
        heldBytes += reply.length;
        request.complete(reply);
      };
      this.#send(shard, { request: parts.length === 1 ? request : { ...request, complete }, order });
    }
  }

  /** @param id undefined for frozen slots. */
  #send(id: ShardId | undefined, routed: Routed): void {
    const shard = id === undefined ? undefined : this.#ports.shards.get(id);
    if (shard === undefined) return this.#stall(routed);
    const channel = getOrCreate(this.#channels, shard.id, this.#newChannel);
    // As in Redis, the commands that follow a script on its own connection wait for it.
    const mayRefuse = routed.request.source !== undefined && channel.orders.isEmpty;
    const busy = mayRefuse ? shard.busyScript.replyTo(routed.request) : undefined;
    if (busy !== undefined) return this.#reply(routed.request, busy);
    const complete = (reply: Buffer, hasTimedOut?: boolean): void => {
      channel.orders.drop();
      if (isNotServed(reply)) this.#turnedAway(routed);
      this.#inFlight--;
      if (!isNotServed(reply)) this.#reply(routed.request, reply, hasTimedOut);
      if (this.#map !== this.#ports.shards.map) this.retry();
    };
    channel.orders.put(routed.order);
    this.#inFlight++;
    // A spread would cost a seventh of the time of a `SET`.
    const {
      protocol,
      isRead,
      commands,
      watched,
      caller,
      selection,
      isAfterWrite,
      mayBeStale = false,
      mayGrow,
    } = routed.request;
    const sent = {
      protocol,
      isRead,
      commands,
      watched,
      caller,
      selection,
      isAfterWrite,
      mayBeStale,
      mayGrow,
      source: channel,
      complete,
    };
    if (this.#needsAdmission) shard.admission.submit(sent);
    else shard.queue.submit(sent);
  }

  /** Recalls the queued requests too: the shard may serve the slot again before this one is retried. */
  #turnedAway(routed: Routed): void {
    // A stale replica may take long to adopt the map.
    this.#stall({ ...routed, request: { ...routed.request, mayBeStale: false } });
    if (this.#isRecalling) return;
    this.#isRecalling = true;
    for (const [id, channel] of this.#channels) this.#ports.shards.get(id)?.queue.recall(channel, NOT_SERVED);
    this.#isRecalling = false;
  }

  #stall(routed: Routed): void {
    this.#returned.push(routed);
    this.#ports.stalled(this);
  }

  #reply(request: StrongRequest, reply: Buffer, hasTimedOut?: boolean): void {
    this.replies++;
    request.complete(reply, hasTimedOut);
  }
}
