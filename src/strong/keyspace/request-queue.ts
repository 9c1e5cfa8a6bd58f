import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { NodeHost } from '../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { type ClientQueue, isRun, type RequestSource, type StrongRequest } from '../../engine-host/strong-request.ts';
import { errorReply, isErrorReply } from '../../protocol/resp/encoded-reply.ts';
import { isScriptRun } from '../machine/requests/script-run.ts';
import { hasSplitMset, NO_REFUSALS, refusalsOf, scopeOf } from '../machine/shards/request-scope.ts';
import { isSharded, ROOT_SHARD, type ShardId, type ShardMap, serverOf } from '../machine/shards/shard-map.ts';
import { isNotServed, NOT_SERVED } from '../machine/shards/shard-state.ts';
import { Channel, type ChannelOwner, Queued } from '../shard/requests/channel.ts';
import { streamCheckFor } from './change-feeds/stream-check.ts';
import type { ScriptSharing } from './shards/script-sharing.ts';
import type { ShardSet } from './shards/shard-set.ts';
import { type Part, splitByKeys, splitBySlots } from './shards/split-request.ts';

/** What the queues of a keyspace share. */
export interface QueueContext {
  readonly host: NodeHost;
  readonly policy: KeyspacePolicy;
  readonly shards: ShardSet;
  readonly scripts: ScriptSharing;
  /** The timeout of a request. */
  readonly timeoutMs: number;
  /** The queues that need `retry`. They add and remove themselves. */
  readonly stalled: Set<RequestQueue>;
}

type Held = Queued & { hasSharedScripts?: boolean };

const STILL_MOVING = 'the slot is moving to another shard, and that has stalled: see COTERIE SHARDS';

/** A stalled transfer is aborted after one request timeout, and that may need an election. */
const TIMEOUT_FACTOR = 3;

const MAX_PART_BYTES = 32 << 20;

/** A client goes on to use an index, field or library that exists, although its creator may still be copying it. */
const EXISTS = /already exists|^-Duplicate field/;

/** `NOT_SERVED` for a request that its queue has recalled. Compare it by identity. */
const RECALLED = Buffer.from(NOT_SERVED);

/**
 * The requests of one connection to one keyspace. It finds the shard of each, has it admitted, and puts it into its
 * `Channel` there, from which the shard's `Batcher` takes it. Those for one slot run in the order sent.
 *
 * All requests in the channels were routed by the same map, so those for one slot are in one channel. When a shard turns
 * one away, or the map changes, the queue stalls: it holds all further requests, waits until its channels are empty, and
 * then routes those that have not run again, in their original order. It also holds those for a frozen slot or a later
 * log version.
 */
export class RequestQueue implements ClientQueue, ChannelOwner {
  /** Undefined for one of the keyspace's own requests. */
  readonly #client: RequestSource | undefined;
  readonly #context: QueueContext;
  readonly #channels = new Map<ShardId, Channel>();
  /** Set while `#channels` has one entry, as it has without shards. They save looking it up. */
  #onlyChannel: Channel | undefined;
  #onlyShard: ShardId | undefined;
  readonly #newChannel = (): Channel => new Channel(this);
  #map: ShardMap;
  /** The requests that wait for `retry`, in any order. */
  #held: Held[] = [];
  /** Since when requests have been held without any reply. */
  #stalledSinceMs: number | undefined;
  /** Whether they also wait for scripts to be copied to all shards. */
  #isPaused = false;
  #nextOrder = 0;
  /** The total `lengthOf` the requests in the channels. */
  #inFlight = 0;
  /** The replies to parts that wait for the other parts of their requests. */
  #partBytes = 0;
  #isRouting = false;

  constructor(context: QueueContext, client?: RequestSource) {
    this.#client = client;
    this.#context = context;
    this.#map = context.shards.map;
  }

  submit(request: StrongRequest): void {
    const reason = this.#client && this.#context.host.unavailableReason();
    if (reason !== undefined) return request.complete(errorReply(`UNAVAILABLE ${reason}`));
    const queued = new Queued(request, this.#nextOrder);
    this.#nextOrder += queued.length;
    // A rejected request completes synchronously, and its session may then submit the next.
    if (this.#isRouting) this.#hold(queued);
    else this.#routeAll([queued]);
  }

  /** Call this when the map has changed, and at each tick: a shard may adopt a map after this node. */
  retry(nowMs: number): void {
    const { shards, stalled, timeoutMs } = this.#context;
    if (this.#stalledSinceMs === undefined && this.#held.length === 0) return void stalled.delete(this);
    this.#stalledSinceMs ??= nowMs;
    if (nowMs - Math.max(this.#stalledSinceMs, shards.progressMs) < TIMEOUT_FACTOR * timeoutMs) this.#routeHeld();
    else if (this.#awaitsRetry) this.failHeld();
  }

  /** Fails the requests that are in no channel. */
  failHeld(): void {
    const { root, map } = this.#context.shards;
    const { view } = root;
    const ofShards = view.hasHeardLeader ? STILL_MOVING : `the slot waits for shard 0: ${view.unavailableReason()}`;
    const error = errorReply(`UNAVAILABLE ${isSharded(map) ? ofShards : view.unavailableReason()}`);
    for (const { request } of this.#takeHeld()) this.#reply(request, error);
  }

  // Routing

  #routeAll(requests: readonly Held[]): void {
    this.#isRouting = true;
    try {
      for (const queued of requests) this.#route(queued);
    } finally {
      this.#isRouting = false;
    }
  }

  #route(queued: Held): void {
    const { map } = this.#context.shards;
    if (this.#map !== map && this.#inFlight === 0) {
      this.#map = map;
      this.#channels.clear();
      this.#onlyChannel = this.#onlyShard = undefined;
    }
    if (this.#held.length > 0 || this.#isPaused || this.#map !== map) this.#hold(queued);
    else if (isSharded(map)) this.#routeBySlot(queued);
    else this.#send(ROOT_SHARD, queued);
  }

  #routeEachCommand({ request, order }: Queued): void {
    for (const [i, single] of request.split!().entries()) this.#route(new Queued(single, order + i));
  }

  #routeBySlot(queued: Held): void {
    const { request, order } = queued;
    const { host, scripts } = this.#context;
    const scope = scopeOf(request);
    const ports = { later: host.later, client: this.#client };
    switch (scope.kind) {
      case 'refused':
        return this.#reply(request, errorReply(scope.error));
      case 'scripts':
        return this.#changeScripts(queued);
      case 'keys':
        return this.#sendParts(splitByKeys(this.#map, request, ports, scope.step), order);
      case 'slots':
        if (scope.ranges?.length === 0) return this.#send(ROOT_SHARD, queued);
        return this.#sendParts(splitBySlots(this.#map, request, ports, scope.ranges), order);
      case 'run': {
        const ids = scope.slots.map(slot => (slot === undefined ? undefined : serverOf(this.#map, slot)));
        const hasOneShard = ids.every(id => id !== undefined && id === ids[0]);
        const needsSharing = isScriptRun(request) && scripts.unsharedIn(request) !== undefined;
        return hasOneShard && !needsSharing ? this.#send(ids[0], queued) : this.#routeEachCommand(queued);
      }
    }
    const sources = queued.hasSharedScripts ? undefined : scripts.unsharedIn(request);
    if (sources === undefined)
      return this.#send(
        scope.kind === 'slot' ? serverOf(this.#map, scope.slot) : this.#shardOfKeyless(request),
        queued,
      );
    queued.hasSharedScripts = true;
    this.#hold(queued);
    scripts.shareSources(sources, this.#pause());
  }

  #shardOfKeyless({ caller }: StrongRequest): ShardId {
    return caller?.shards?.find(id => this.#context.shards.get(id) !== undefined) ?? ROOT_SHARD;
  }

  /** The change takes effect after the connection's earlier requests and before its later ones, in all shards. */
  #changeScripts(queued: Queued): void {
    const { request, order } = queued;
    if (this.#inFlight > 0 || this.#context.shards.root.admission.waitsForVersion(request)) return this.#hold(queued);
    const resume = this.#pause();
    const complete = (reply: Buffer): void => {
      const end = (problem?: string): void => {
        const error = problem && errorReply(`INDETERMINATE the change has not reached all shards yet: ${problem}`);
        this.#reply(request, error || reply);
        resume();
      };
      if (knownCommand(request.commands[0]!)?.fullName === 'script|flush') this.#context.scripts.announceFlush();
      if (!isErrorReply(reply)) this.#context.scripts.shareChange(end);
      else if (EXISTS.test(String(reply))) this.#context.scripts.shareChange(() => end());
      else end();
    };
    const send = (): void => this.#send(ROOT_SHARD, new Queued({ ...request, complete }, order));
    const check = streamCheckFor(request, reply => (isErrorReply(reply) ? complete(reply) : send()));
    if (check === undefined) send();
    else submitAlone(this.#context, check);
  }

  #sendParts(parts: readonly Part[], order: number): void {
    let [left, heldBytes] = [parts.length, 0];
    for (const { shard, request } of parts) {
      const complete = (reply: Buffer): void => {
        this.#partBytes += --left === 0 ? -heldBytes : reply.length;
        heldBytes += reply.length;
        request.complete(reply);
      };
      this.#send(shard, new Queued(parts.length === 1 ? request : { ...request, complete }, order));
    }
  }

  /** @param id undefined for frozen slots. */
  #send(id: ShardId | undefined, queued: Queued): void {
    const { request, bytes } = queued;
    const shard = id === undefined ? undefined : this.#context.shards.get(id);
    if (shard === undefined) return this.#hold(queued);
    if (shard.admission.waitsForVersion(request)) return this.#hold(queued);
    const channel = shard.id === this.#onlyShard ? this.#onlyChannel! : this.#channelTo(shard.id);
    // As in Redis, the commands that follow a script on its own connection wait for it.
    const busy = this.#client && !channel.first ? shard.busyScript.replyTo(request) : undefined;
    const rejection = busy ?? (request.isAdmitted ? undefined : shard.admission.admit(request, bytes, this.#client));
    if (rejection !== undefined) shard.quiescence.rejected();
    if (rejection !== undefined && isRun(request)) return this.#routeEachCommand(queued);
    if (!isSharded(this.#map)) this.#countWhatShardsWouldRefuse(request);
    if (rejection !== undefined) return this.#reply(request, rejection);
    this.#inFlight += queued.length;
    shard.batcher.add(queued, channel);
  }

  #channelTo(id: ShardId): Channel {
    const channel = this.#channels.getOrInsertComputed(id, this.#newChannel);
    const isOnly = this.#channels.size === 1;
    this.#onlyChannel = isOnly ? channel : undefined;
    this.#onlyShard = isOnly ? id : undefined;
    return channel;
  }

  #countWhatShardsWouldRefuse(request: StrongRequest): void {
    const { shards } = this.#context;
    const refusals = refusalsOf(request);
    for (const { command } of refusals) shards.countRefusal(command);
    if (refusals !== NO_REFUSALS) shards.hasSplitMset ||= hasSplitMset(request);
  }

  // Stalling

  /** Whether requests are held, and wait for nothing that has a timeout of its own. */
  get #awaitsRetry(): boolean {
    return this.#held.length > 0 && this.#inFlight === 0 && !this.#isPaused && !this.#isRouting;
  }

  #routeHeld(): void {
    if (this.#awaitsRetry) this.#routeAll(this.#takeHeld());
  }

  #hold(queued: Held): void {
    this.#held.push(queued);
    this.#stalledSinceMs ??= this.#context.host.clock.monotonicMs();
    this.#context.stalled.add(this);
  }

  #takeHeld(): readonly Held[] {
    return this.#held.splice(0).sort((a, b) => a.order - b.order);
  }

  /** Holds all requests until the returned function is called. */
  #pause(): () => void {
    this.#isPaused = true;
    return () => {
      this.#isPaused = false;
      this.#routeHeld();
    };
  }

  // Replies

  /** Replies are sent in order, so those of a fast shard would pile up behind one of a slow shard. */
  isCongested(channel: Channel, order: number): boolean {
    if (order === channel.first!.order && this.#client?.isCongested) return true;
    if (channel === this.#onlyChannel || (this.#partBytes < MAX_PART_BYTES && !this.#client?.hasReplyBacklog))
      return false;
    return this.#channels
      .values()
      .some(other => other !== channel && other.first !== undefined && other.first.order < order);
  }

  ended({ request, order, length }: Queued, reply: Buffer): void {
    const isServed = !isNotServed(reply);
    if (!isServed) this.#turnedAway(new Queued(request, order), reply !== RECALLED);
    this.#inFlight -= length;
    if (isServed) this.#reply(request, reply);
    if (this.#map !== this.#context.shards.map) this.#routeHeld();
  }

  /** Recalls the queued requests too: the shard may serve the slot again before this one is retried. */
  #turnedAway(queued: Queued, isByShard: boolean): void {
    // A stale replica may take long to adopt the map.
    queued.request.mayBeStale = false;
    // A run is turned away whole, so each retry would delay the other connections again.
    queued.request.mayShare = false;
    this.#hold(queued);
    if (isByShard) for (const channel of this.#channels.values()) channel.recall(RECALLED);
  }

  #reply(request: StrongRequest, reply: Buffer): void {
    this.#stalledSinceMs = undefined;
    request.complete(reply);
  }
}

/** Runs a request of the node itself, in no order with others. */
export function submitAlone(context: QueueContext, request: StrongRequest): void {
  new RequestQueue(context).submit(request);
}
