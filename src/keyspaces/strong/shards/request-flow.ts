import { knownCommand } from '../../../commands/execution/command-lookup.ts';
import { getOrCreate } from '../../../lib/get-or-create.ts';
import { errorReply, isErrorReply } from '../../../protocol/resp/encoded-reply.ts';
import type { NodeHost } from '../../engine-host.ts';
import { isRun, lengthOf, type RequestSource, type StrongRequest } from '../../strong-request.ts';
import { streamCheckFor } from '../change-feeds/stream-check.ts';
import { Channel, type ChannelOwner, type OrderedRequest } from '../requests/channel.ts';
import { isScriptRun } from '../requests/script-run.ts';
import { hasSplitMset, NO_REFUSALS, refusalsOf, scopeOf } from './request-scope.ts';
import type { ScriptSharing } from './script-sharing.ts';
import { isSharded, ROOT_SHARD, type ShardId, type ShardMap, serverOf } from './shard-map.ts';
import type { ShardSet } from './shard-set.ts';
import { isNotServed, NOT_SERVED } from './shard-state.ts';
import { type Part, splitByKeys, splitBySlots } from './split-request.ts';

export interface FlowPorts extends Pick<NodeHost, 'later'> {
  readonly shards: ShardSet;
  readonly scripts: ScriptSharing;
  /** The flow has requests that wait for `retry`. */
  stalled(flow: RequestFlow): void;
}

interface Routed extends OrderedRequest {
  readonly hasSharedScripts?: boolean;
}

const MAX_PART_BYTES = 32 << 20;

/** A client goes on to use an index, field or library that exists, although its creator may still be copying it. */
const EXISTS = /already exists|^-Duplicate field/;

/** `NOT_SERVED` for a request that its flow has recalled. Compare it by identity. */
const RECALLED = Buffer.from(NOT_SERVED);

/**
 * Routes the requests of one connection to its `Channel` in each shard. Those for one slot run in the order sent.
 *
 * All requests in the channels were routed by the same map, so those for one slot are in one channel. When a shard turns
 * one away, or the map changes, the flow stalls: it holds all further requests, waits until its channels are empty, and
 * then routes those that have not run again, in their original order.
 */
export class RequestFlow implements ChannelOwner {
  /** The number of requests and parts that have ended. */
  replies = 0;
  /** Undefined for one of the keyspace's own requests. */
  readonly #client: RequestSource | undefined;
  readonly #ports: FlowPorts;
  readonly #channels = new Map<ShardId, Channel>();
  readonly #newChannel = (): Channel => new Channel(this);
  #map: ShardMap;
  /** The requests that wait for `retry`, in any order. */
  #held: Routed[] = [];
  /** Whether they also wait for scripts to be copied to all shards. */
  #isPaused = false;
  #nextOrder = 0;
  /** The total `lengthOf` the requests in the channels. */
  #inFlight = 0;
  /** The replies to parts that wait for the other parts of their requests. */
  #partBytes = 0;
  #isRouting = false;

  constructor(client: RequestSource | undefined, ports: FlowPorts) {
    this.#client = client;
    this.#ports = ports;
    this.#map = ports.shards.map;
  }

  get isStalled(): boolean {
    return this.#held.length > 0;
  }

  /** Whether the flow is stalled, and waits for nothing that has a timeout of its own. */
  get awaitsRetry(): boolean {
    return this.isStalled && this.#inFlight === 0 && !this.#isPaused && !this.#isRouting;
  }

  submit(request: StrongRequest): void {
    const routed = { request, order: this.#nextOrder };
    this.#nextOrder += lengthOf(request);
    // A rejected request completes synchronously, and its session may then submit the next.
    if (this.#isRouting) this.#hold(routed);
    else this.#routeAll([routed]);
  }

  retry(): void {
    if (this.awaitsRetry) this.#routeAll(this.#takeHeld());
  }

  /** Replies to all requests that are in no channel. */
  fail(error: Buffer): void {
    for (const { request } of this.#takeHeld()) this.#reply(request, error);
  }

  // Routing

  #routeAll(requests: readonly Routed[]): void {
    this.#isRouting = true;
    try {
      for (const routed of requests) this.#route(routed);
    } finally {
      this.#isRouting = false;
    }
  }

  #route(routed: Routed): void {
    const { shards } = this.#ports;
    if (this.#map !== shards.map && this.#inFlight === 0) {
      this.#map = shards.map;
      this.#channels.clear();
    }
    if (this.isStalled || this.#isPaused || this.#map !== shards.map) this.#hold(routed);
    else if (isSharded(this.#map)) this.#routeBySlot(routed);
    else this.#send(ROOT_SHARD, routed);
  }

  #routeEachCommand({ request, order }: Routed): void {
    for (const [i, single] of request.split!().entries()) this.#route({ request: single, order: order + i });
  }

  #routeBySlot(routed: Routed): void {
    const { request, order } = routed;
    const scope = scopeOf(request);
    switch (scope.kind) {
      case 'refused':
        return this.#reply(request, errorReply(scope.error));
      case 'scripts':
        return this.#changeScripts(routed);
      case 'keys':
        return this.#sendParts(splitByKeys(this.#map, request, this.#ports.later, scope.step), order);
      case 'slots':
        if (scope.ranges?.length === 0) return this.#send(ROOT_SHARD, routed);
        return this.#sendParts(splitBySlots(this.#map, request, this.#ports.later, scope.ranges), order);
      case 'run': {
        const ids = scope.slots.map(slot => (slot === undefined ? undefined : serverOf(this.#map, slot)));
        const hasOneShard = ids.every(id => id !== undefined && id === ids[0]);
        const needsSharing = isScriptRun(request) && this.#ports.scripts.unsharedIn(request) !== undefined;
        return hasOneShard && !needsSharing ? this.#send(ids[0], routed) : this.#routeEachCommand(routed);
      }
    }
    const sources = routed.hasSharedScripts ? undefined : this.#ports.scripts.unsharedIn(request);
    if (sources === undefined)
      return this.#send(
        scope.kind === 'slot' ? serverOf(this.#map, scope.slot) : this.#shardOfKeyless(request),
        routed,
      );
    this.#hold({ request, order, hasSharedScripts: true });
    this.#ports.scripts.shareSources(sources, this.#pause());
  }

  #shardOfKeyless({ caller }: StrongRequest): ShardId {
    return caller?.shards?.find(id => this.#ports.shards.get(id) !== undefined) ?? ROOT_SHARD;
  }

  /** The change takes effect after the connection's earlier requests and before its later ones, in all shards. */
  #changeScripts(routed: Routed): void {
    const { request, order } = routed;
    if (this.#inFlight > 0 || this.#ports.shards.root.admission.waitsForVersion(request)) return this.#hold(routed);
    const resume = this.#pause();
    const complete = (reply: Buffer): void => {
      const end = (problem?: string): void => {
        const error = problem && errorReply(`INDETERMINATE the change has not reached all shards yet: ${problem}`);
        request.complete(error || reply);
        resume();
      };
      if (knownCommand(request.commands[0]!)?.fullName === 'script|flush') this.#ports.scripts.announceFlush();
      if (!isErrorReply(reply)) this.#ports.scripts.shareChange(end);
      else if (EXISTS.test(String(reply))) this.#ports.scripts.shareChange(() => end());
      else end();
    };
    const send = (): void => this.#send(ROOT_SHARD, { request: { ...request, complete }, order });
    const { known } = this.#ports.shards.root.group.versions;
    const check = streamCheckFor(request, known, reply => (isErrorReply(reply) ? complete(reply) : send()));
    if (check === undefined) send();
    else new RequestFlow(undefined, this.#ports).submit(check);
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
    const { shards } = this.#ports;
    const { request, order } = routed;
    const shard = id === undefined ? undefined : shards.get(id);
    if (shard === undefined) return this.#hold(routed);
    // The parts of a run may need a lower log version than the run itself.
    if (shard.admission.waitsForVersion(request))
      return isRun(request) ? this.#routeEachCommand(routed) : this.#hold(routed);
    const channel = getOrCreate(this.#channels, shard.id, this.#newChannel);
    // As in Redis, the commands that follow a script on its own connection wait for it.
    const busy = this.#client && !channel.first ? shard.busyScript.replyTo(request) : undefined;
    const rejection = busy ?? (request.isAdmitted ? undefined : shard.admission.admit(request));
    if (rejection !== undefined) shard.quiescence.rejected();
    if (rejection !== undefined && isRun(request)) return this.#routeEachCommand(routed);
    if (!isSharded(this.#map)) this.#countWhatShardsWouldRefuse(request);
    if (rejection !== undefined) return this.#reply(request, rejection);
    this.#inFlight += lengthOf(request);
    shard.queue.submit(request, channel, order);
  }

  #countWhatShardsWouldRefuse(request: StrongRequest): void {
    const { shards } = this.#ports;
    const refusals = refusalsOf(request);
    for (const { command } of refusals) shards.countRefusal(command);
    if (refusals !== NO_REFUSALS) shards.hasSplitMset ||= hasSplitMset(request);
  }

  // Stalling

  #hold(routed: Routed): void {
    this.#held.push(routed);
    this.#ports.stalled(this);
  }

  #takeHeld(): readonly Routed[] {
    return this.#held.splice(0).sort((a, b) => a.order - b.order);
  }

  /** Holds all requests until the returned function is called. */
  #pause(): () => void {
    this.#isPaused = true;
    return () => {
      this.#isPaused = false;
      this.retry();
    };
  }

  // Replies

  /** Replies are sent in order, so those of a fast shard would pile up behind one of a slow shard. */
  isCongested(channel: Channel, order: number): boolean {
    if (order === channel.first!.order && this.#client?.isCongested) return true;
    if (this.#channels.size === 1 || (this.#partBytes < MAX_PART_BYTES && !this.#client?.hasReplyBacklog)) return false;
    return this.#channels
      .values()
      .some(other => other !== channel && other.first !== undefined && other.first.order < order);
  }

  ended({ request, order }: OrderedRequest, reply: Buffer): void {
    const length = lengthOf(request);
    if (isNotServed(reply)) this.#turnedAway({ request, order }, reply !== RECALLED);
    this.#inFlight -= length;
    if (!isNotServed(reply)) this.#reply(request, reply);
    if (this.#map !== this.#ports.shards.map) this.retry();
  }

  /** Recalls the queued requests too: the shard may serve the slot again before this one is retried. */
  #turnedAway(routed: Routed, isByShard: boolean): void {
    // A stale replica may take long to adopt the map.
    routed.request.mayBeStale = false;
    this.#hold(routed);
    if (isByShard) for (const channel of this.#channels.values()) channel.recall(RECALLED);
  }

  #reply(request: StrongRequest, reply: Buffer): void {
    this.replies++;
    request.complete(reply);
  }
}
