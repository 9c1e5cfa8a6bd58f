import { CROSS_SLOT } from '../../../commands/syntax/errors.ts';
import type { BlockedRequest, BlockingRequest } from '../../../engine-host/strong-request.ts';
import { assert } from '../../../lib/assert.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { errorIn, errorReply, isErrorReply, isNullReply, stringsIn } from '../../../protocol/resp/encoded-reply.ts';
import { awaitedBy, HAS_ELEMENTS, RESOLVE } from '../../machine/blocked-clients/readiness.ts';
import { hasElements } from '../../machine/blocked-clients/undo-parts.ts';
import { UNDOABLE_POP } from '../../machine/blocked-clients/undoable-pops.ts';
import { internalRequest } from '../../machine/requests/internal-request.ts';
import { refusalsOf } from '../../machine/shards/request-scope.ts';
import { isSharded } from '../../machine/shards/shard-map.ts';
import { logVersionOf } from '../../member/group-version.ts';
import type { BlockedClient } from '../../member/messages.ts';
import { RESEND_MS, type WaitReports } from '../../shard/blocked-clients/wait-reports.ts';
import { type QueueContext, submitAlone } from '../request-queue.ts';
import { Deliveries, type Pop } from './deliveries.ts';

/**
 * - `resolving`: it is not queued yet. A read may be turning `$` into a stream id, or awaiting a log version.
 * - `waiting`: queued on the leader.
 * - `taking`: its command is in flight.
 * - `checking`: it has timed out, and a final read checks for elements that the leader may have missed.
 * - `parked`: this node is stopping, and leaves the elements to other nodes' clients until it closes the connection.
 */
type State = 'resolving' | 'waiting' | 'taking' | 'checking' | 'parked';

interface Blocked {
  readonly id: number;
  readonly request: BlockingRequest;
  readonly dbIndex: number;
  /** The slot of its first key, and whether it has keys in others. */
  readonly slot: number;
  readonly isCrossSlot: boolean;
  /** Where it is registered. */
  reports: WaitReports;
  /** The request's arguments, with `$` resolved. */
  args: readonly Buffer[];
  readonly sinceMs: number;
  state: State;
  /** The reply if its command finds nothing; undefined if it should block again. */
  last: Buffer | undefined;
  /** Its pop in flight. */
  pop: Pop | undefined;
  isDisconnected: boolean;
  /** Whether a read of `#poll` is in flight. */
  isPolling: boolean;
  /** The progress of the command's `whenBlocked` write. */
  sideEffects: 'due' | 'running' | 'done';
}

/** The reply on a timeout. As in Redis, it is a null array in RESP2 for all commands. */
const TIMED_OUT = { 2: Buffer.from('*-1\r\n'), 3: Buffer.from('_\r\n') } as const;

/** How often each client checks its keys while the leader is out of contact. */
const POLL_MS = 250;

/** Completes a command without a reply, on a connection that is closing. */
const NO_REPLY = Buffer.alloc(0);

/**
 * This node's blocked clients in a strong keyspace. The leader's `WaitQueue` orders the clients of all nodes, and
 * `undoable-pops.ts` describes what happens to a popped element.
 */
export class BlockedClients {
  readonly #context: QueueContext;
  readonly #departureError: () => string | undefined;
  readonly #blocked = new Map<number, Blocked>();
  readonly #deliveries: Deliveries;
  #isStopping = false;
  #lastId = 0;
  #pollMs = 0;

  /** @param departureError the error for blocking commands, if this node is about to leave the cluster. */
  constructor(context: QueueContext, departureError: () => string | undefined) {
    this.#context = context;
    this.#departureError = departureError;
    this.#deliveries = new Deliveries(context);
  }

  /** @returns whether this process can exit without an element being lost or delivered again. */
  resolvePops(): boolean {
    this.#deliveries.expedite();
    return this.#deliveries.areResolved && !this.#isPopping;
  }

  get #isPopping(): boolean {
    return [...this.#blocked.values()].some(({ pop }) => pop !== undefined);
  }

  /** Whether no client is blocked, and every pop is resolved. */
  get isIdle(): boolean {
    return this.#blocked.size === 0 && this.#deliveries.areResolved;
  }

  /**
   * This process is about to exit. Its clients get no further elements that they would have to confirm.
   *
   * @returns whether a client may still confirm one, and so should stay connected.
   */
  stopDelivering(): boolean {
    if (this.#deliveries.windowMs === 0) return false;
    this.#isStopping = true;
    return this.#deliveries.awaitsClients || this.#isPopping;
  }

  wait(request: BlockingRequest): BlockedRequest {
    const id = ++this.#lastId;
    const sinceMs = this.#context.host.clock.monotonicMs();
    const { args } = request;
    const slots = request.blocking.awaited(args).keys.map(key => slotOf(key));
    const slot = slots[0]!;
    const shard = this.#context.shards.ownerOf(slot);
    const blocked: Blocked = {
      id,
      request,
      dbIndex: request.selection?.dbIndex ?? 0,
      slot,
      isCrossSlot: slots.some(other => other !== slot),
      reports: shard.waitReports,
      args,
      sinceMs,
      state: 'resolving',
      last: undefined,
      pop: undefined,
      isDisconnected: false,
      isPolling: false,
      sideEffects: request.blocking.whenBlocked ? 'due' : 'done',
    };
    this.#blocked.set(id, blocked);
    const error = this.#departureError() ?? this.#crossSlotError(args);
    if (error !== undefined) this.#end(blocked, errorReply(error));
    else if (request.blocking.beginsNow?.(args) || logVersionOf(args) > shard.group.versions.known)
      this.#resolve(blocked);
    else this.#enqueue(blocked);
    return {
      timeoutMs: request.timeoutMs,
      unblock: error => this.#unblock(blocked, error),
      cancel: () => void this.#endWait(blocked, NO_REPLY),
      abandon: () => this.#abandon(blocked),
    };
  }

  /** A keyspace with one shard only counts what several would refuse. */
  #crossSlotError(args: readonly Buffer[]): string | undefined {
    const { shards } = this.#context;
    const [refusal] = refusalsOf({ commands: [args], watched: undefined });
    if (refusal === undefined || isSharded(shards.map)) return refusal?.error;
    shards.countRefusal(refusal.command);
    return undefined;
  }

  #resolve(blocked: Blocked): void {
    this.#read(RESOLVE, blocked, reply => {
      if (isErrorReply(reply)) return this.#end(blocked, reply);
      // Copied, because the reply's memory is shared with other requests.
      blocked.args = Array.from(stringsIn(reply), argument => Buffer.from(argument));
      this.#enqueue(blocked);
    });
  }

  #enqueue(blocked: Blocked): void {
    // One that has timed out before it was queued still gets its final check, at the next tick.
    if (blocked.last !== undefined && blocked.state === 'taking') return this.#end(blocked, blocked.last);
    blocked.state = 'waiting';
    blocked.pop = undefined;
    blocked.reports.wait(this.#described(blocked, this.#context.host.clock.monotonicMs()));
  }

  #described({ id, dbIndex, args, sinceMs }: Blocked, nowMs: number): BlockedClient {
    return { id, dbIndex, ageMs: nowMs - sinceMs, args };
  }

  /** The leader has woken these clients. */
  wake(ids: readonly number[]): void {
    for (const id of ids) {
      const blocked = this.#blocked.get(id);
      if (blocked?.state === 'waiting') this.#take(blocked);
    }
  }

  #take(blocked: Blocked): void {
    assert(blocked.state === 'waiting' || blocked.state === 'checking', 'Cannot wake a client: it is not queued');
    blocked.state = 'taking';
    const { request, args } = blocked;
    if (request.blocking.undo === undefined) this.#run(blocked, args, reply => this.#end(blocked, reply));
    else if (!this.#isStopping) this.#pop(blocked);
    else {
      blocked.state = 'parked';
      blocked.reports.leave(blocked.id);
    }
  }

  /** @param done not called if the command finds nothing: the client then blocks again. */
  #run(blocked: Blocked, command: readonly Buffer[], done: (reply: Buffer) => void): void {
    const { protocol, isRead, mayGrow, deadlineMs } = blocked.request;
    const complete = (reply: Buffer): void => (isNullReply(reply) ? this.#enqueue(blocked) : done(reply));
    const request = internalRequest(isRead ? 'read' : 'write', blocked.dbIndex, command, complete);
    submitAlone(this.#context, { ...request, protocol, mayGrow, deadlineMs });
  }

  #pop(blocked: Blocked): void {
    assert(blocked.pop === undefined, 'Cannot pop for a client: its last pop is in flight');
    const { dbIndex, args } = blocked;
    const pop = this.#deliveries.begin(dbIndex, awaitedBy(args)!.keys[0]!);
    blocked.pop = pop;
    this.#run(blocked, [Buffer.from(UNDOABLE_POP), pop.id, ...args], reply => {
      if (blocked.isDisconnected) return this.#end(blocked, reply);
      if (hasElements(reply)) return this.#end(blocked, reply, this.#deliveries.delivered(pop, reply.length));
      if (isIndeterminate(reply)) this.#deliveries.undo(pop);
      this.#end(blocked, reply);
    });
  }

  /** Sends an internal read of `readiness.ts`. Meanwhile the client may disconnect, but does not time out. */
  #read(name: string, blocked: Blocked, complete: (reply: Buffer) => void): void {
    const read = internalRequest('read', blocked.dbIndex, [Buffer.from(name), ...blocked.args], reply => {
      if (this.#blocked.has(blocked.id)) complete(reply);
    });
    submitAlone(this.#context, read);
  }

  /** @param confirm as in `BlockingRequest.complete`. */
  #end(blocked: Blocked, reply: Buffer, confirm?: () => void): void {
    if (!this.#blocked.delete(blocked.id)) return;
    if (blocked.state !== 'resolving') blocked.reports.leave(blocked.id);
    if (!blocked.isDisconnected) blocked.request.complete(reply, confirm);
  }

  #unblock(blocked: Blocked, error: string | undefined): boolean {
    const reply = error === undefined ? TIMED_OUT[blocked.request.protocol] : errorReply(error);
    return this.#endWait(blocked, reply);
  }

  /** @param reply used unless the client's command is in flight and finds something. */
  #endWait(blocked: Blocked, reply: Buffer): boolean {
    if (!this.#blocked.has(blocked.id)) return false;
    if (blocked.state === 'taking') blocked.last = reply;
    else this.#end(blocked, reply);
    return true;
  }

  /** The client has disconnected. Elements that are being popped for it are pushed back. */
  #abandon(blocked: Blocked): void {
    if (blocked.isDisconnected || !this.#blocked.has(blocked.id)) return;
    blocked.isDisconnected = true;
    if (blocked.pop !== undefined) this.#deliveries.undo(blocked.pop);
    this.#endWait(blocked, NO_REPLY);
    blocked.request.complete(NO_REPLY);
  }

  tick(): void {
    const error = this.isIdle ? undefined : this.#departureError();
    // A client whose command is in flight still gets what that finds.
    if (error !== undefined)
      for (const blocked of this.#blocked.values()) if (blocked.last === undefined) this.#unblock(blocked, error);
    const nowMs = this.#context.host.clock.monotonicMs();
    for (const blocked of this.#blocked.values()) {
      if (blocked.sideEffects === 'due' && blocked.state === 'waiting') this.#runSideEffects(blocked);
      if (blocked.sideEffects === 'running' || blocked.state === 'parked') continue;
      if (blocked.state !== 'checking' && nowMs - blocked.sinceMs >= blocked.request.timeoutMs) this.#expire(blocked);
    }
    this.#deliveries.tick();
    if (this.#blocked.size === 0) return;
    const isPollDue = nowMs >= this.#pollMs;
    for (const [reports, clients] of Map.groupBy(this.#blocked.values(), ({ reports }) => reports)) {
      reports.resendIfDue(() => clients.filter(isRegistered).map(blocked => this.#described(blocked, nowMs)), nowMs);
      if (!isPollDue || reports.reachesLeader) continue;
      this.#pollMs = nowMs + POLL_MS;
      for (const blocked of clients) this.#poll(blocked);
    }
  }

  /** The shard map has changed. Clients follow their slots, and keep their order by their waiting times. */
  followSlots(): void {
    const { shards } = this.#context;
    for (const blocked of this.#blocked.values()) {
      const [former, reports] = [blocked.reports, shards.ownerOf(blocked.slot).waitReports];
      blocked.reports = reports;
      if (reports !== former && isRegistered(blocked)) {
        former.leave(blocked.id);
        reports.wait(this.#described(blocked, this.#context.host.clock.monotonicMs()));
      }
      if (blocked.isCrossSlot && blocked.last === undefined && isSharded(shards.map))
        this.#unblock(blocked, CROSS_SLOT);
    }
  }

  /** A client that is served before the next tick needs no such write. One that times out waits for it. */
  #runSideEffects(blocked: Blocked): void {
    blocked.sideEffects = 'running';
    const write = internalRequest('write', blocked.dbIndex, blocked.request.blocking.whenBlocked!(blocked.args), () => {
      blocked.sideEffects = 'done';
    });
    submitAlone(this.#context, { ...write, deadlineMs: blocked.request.deadlineMs });
  }

  /** A read reaches the leader through any voter, so polling works even when `wait` and `call` messages do not. */
  #poll(blocked: Blocked): void {
    if (blocked.state !== 'waiting' || blocked.isPolling) return;
    blocked.isPolling = true;
    this.#read(HAS_ELEMENTS, blocked, reply => {
      blocked.isPolling = false;
      if (!isErrorReply(reply) && this.#mustRun(blocked, reply)) this.wake([blocked.id]);
    });
  }

  /** A timeout reply claims that the keys were empty, so it needs a linearizable read. */
  #expire(blocked: Blocked): void {
    blocked.last ??= TIMED_OUT[blocked.request.protocol];
    if (blocked.state === 'taking' || blocked.state === 'resolving') return;
    blocked.state = 'checking';
    this.#read(HAS_ELEMENTS, blocked, reply => {
      if (isErrorReply(reply)) this.#end(blocked, reply);
      else if (this.#mustRun(blocked, reply)) this.#take(blocked);
      else this.#end(blocked, blocked.last!);
    });
  }

  /**
   * As in Redis, a key of the wrong type is an error when the command arrives, but not while it is blocked. The leader
   * normally decides that, but may not have heard of a new client yet.
   *
   * @param reply the reply to `HAS_ELEMENTS`.
   */
  #mustRun({ sinceMs, request }: Blocked, reply: Buffer): boolean {
    if (reply[1] !== TWO) return reply[1] !== ZERO;
    return Math.min(request.timeoutMs, this.#context.host.clock.monotonicMs() - sinceMs) < RESEND_MS;
  }
}

function isRegistered({ state }: Blocked): boolean {
  return state !== 'resolving' && state !== 'parked';
}

const ZERO = 0x30;
const TWO = 0x32;

function isIndeterminate(reply: Buffer): boolean {
  return errorIn(reply)?.startsWith('INDETERMINATE') === true;
}
