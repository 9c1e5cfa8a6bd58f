import type { Clock } from '../../../ports/clock.ts';
import type { NodeName } from '../../../ports/outbox.ts';
import { MINUS } from '../../../resp/ascii.ts';
import type { BlockedRequest, BlockingRequest, OrderedRequest } from '../../ordered-request.ts';
import { ownRequest } from '../own-request.ts';
import { HAS_ELEMENTS, RESOLVE } from './awaited.ts';
import { Deliveries } from './deliveries.ts';
import { HAND_OVER, PUT_BACK } from './delivery-notes.ts';
import { hasElements, isNothing, stringsIn, undoOf } from './taken.ts';
import type { WaitingClient } from './wait-queue.ts';

export interface BlockedPorts {
  readonly clock: Clock;
  /** The actor of this process. */
  readonly actor: string;
  /** `redelivery-window`; 0 if elements are taken without a note. */
  readonly windowMs: number;
  /** The node that leads the keyspace, as far as this one knows. */
  leader(): NodeName | undefined;
  /** Tell the leader. The message may be lost. */
  wait(clients: readonly WaitingClient[], areAll: boolean): void;
  leave(ids: readonly number[]): void;
  submit(request: OrderedRequest): void;
}

/**
 * `resolving`: a read says from when on it waits; `waiting` for its turn; `taking`: its command is under way; `checking`:
 * its time is over, and a last read looks for what the leader may have missed.
 */
type State = 'resolving' | 'waiting' | 'taking' | 'checking';

interface Blocked {
  readonly id: number;
  readonly request: BlockingRequest;
  /** Those of the request, resolved. */
  args: readonly Buffer[];
  readonly sinceMs: number;
  state: State;
  /** The reply if its command finds nothing; undefined as long as it would wait again. */
  last: Buffer | undefined;
  hasGone: boolean;
}

/** How often a leader hears of all clients that wait, in case that a message was lost. */
const REMIND_MS = 1_000;

/** The reply when the time is over. In RESP2 it is a null array for all commands, as in Redis. */
const NOTHING = { 2: Buffer.from('*-1\r\n'), 3: Buffer.from('_\r\n') } as const;

const UNAVAILABLE = Buffer.from('-UNAVAILABLE');

/** The clients of this node whose commands wait for elements in a strong keyspace. `WaitQueue` has the order of all. */
export class BlockedClients {
  readonly #ports: BlockedPorts;
  readonly #blocked = new Map<number, Blocked>();
  /** Elements that were taken for clients which had gone by then, and that could not be put back yet. */
  #owed: (readonly Buffer[])[] = [];
  readonly #deliveries: Deliveries;
  #lastId = 0;
  #leader: NodeName | undefined;
  #remindMs = 0;

  constructor(ports: BlockedPorts) {
    this.#ports = ports;
    this.#deliveries = new Deliveries({ ...ports, write: (command, complete) => this.#write(command, complete) });
  }

  wait(request: BlockingRequest): BlockedRequest {
    const id = ++this.#lastId;
    const sinceMs = this.#ports.clock.monotonicMs();
    const { args } = request;
    const blocked: Blocked = { id, request, args, sinceMs, state: 'waiting', last: undefined, hasGone: false };
    this.#blocked.set(id, blocked);
    if (request.blocking.beginsNow?.(args)) this.#resolve(blocked);
    else this.#enqueue(blocked);
    return {
      timeoutMs: request.timeoutMs,
      unblock: error => this.#unblock(blocked, error),
      abandon: () => this.#abandon(blocked),
    };
  }

  #resolve(blocked: Blocked): void {
    blocked.state = 'resolving';
    this.#read(RESOLVE, blocked, reply => {
      if (reply[0] === MINUS) return this.#end(blocked, reply);
      // Strings end with the reply, whose memory others share.
      blocked.args = Array.from(stringsIn(reply), argument => Buffer.from(argument));
      this.#enqueue(blocked);
    });
  }

  #enqueue(blocked: Blocked): void {
    if (blocked.last !== undefined) return this.#end(blocked, blocked.last);
    blocked.state = 'waiting';
    this.#ports.wait([this.#described(blocked, this.#ports.clock.monotonicMs())], false);
  }

  #described({ id, args, sinceMs }: Blocked, nowMs: number): WaitingClient {
    return { id, ageMs: nowMs - sinceMs, args };
  }

  /** It is these clients' turn. */
  called(ids: readonly number[]): void {
    for (const id of ids) {
      const blocked = this.#blocked.get(id);
      if (blocked?.state === 'waiting') this.#take(blocked);
    }
  }

  #take(blocked: Blocked): void {
    blocked.state = 'taking';
    const { request, args } = blocked;
    const isNoted = this.#ports.windowMs > 0 && request.blocking.undo !== undefined;
    const note = isNoted ? this.#deliveries.newNote() : undefined;
    const command = note === undefined ? args : [Buffer.from(HAND_OVER), note, ...args];
    const taking = ownRequest(request.isRead ? 'read' : 'write', command, reply => {
      if (isNothing(reply)) this.#enqueue(blocked);
      else this.#end(blocked, reply, hasElements(reply) ? note : undefined);
    });
    this.#ports.submit({ ...taking, protocol: request.protocol, mayGrow: request.mayGrow });
  }

  #write(command: readonly Buffer[], complete: (reply: Buffer) => void): void {
    this.#ports.submit(ownRequest('write', command, complete));
  }

  /** Sends one of the commands of `awaited.ts`. The client may go meanwhile, but its time does not end. */
  #read(name: string, blocked: Blocked, complete: (reply: Buffer) => void): void {
    const read = ownRequest('read', [Buffer.from(name), ...blocked.args], reply => {
      if (this.#blocked.has(blocked.id)) complete(reply);
    });
    this.#ports.submit(read);
  }

  /** @param note that of the elements in the reply, if they have one. */
  #end(blocked: Blocked, reply: Buffer, note?: Buffer): void {
    if (!this.#blocked.delete(blocked.id)) return;
    this.#ports.leave([blocked.id]);
    if (!blocked.hasGone) return blocked.request.complete(reply, note && this.#deliveries.delivered(note));
    const undo = note === undefined ? undoOf(blocked.args, reply) : [Buffer.from(PUT_BACK), note];
    if (undo !== undefined) this.#giveBack(undo);
  }

  #unblock(blocked: Blocked, error: string | undefined): boolean {
    if (!this.#blocked.has(blocked.id)) return false;
    const reply = error === undefined ? NOTHING[blocked.request.protocol] : Buffer.from(`-${error}\r\n`);
    if (blocked.state === 'taking') blocked.last = reply;
    else this.#end(blocked, reply);
    return true;
  }

  /** The client has gone. What is being taken for it goes back. */
  #abandon(blocked: Blocked): void {
    blocked.hasGone = true;
    blocked.last = NOTHING[blocked.request.protocol];
    if (blocked.state !== 'taking') this.#end(blocked, blocked.last);
  }

  #giveBack(command: readonly Buffer[]): void {
    this.#write(command, reply => {
      // If it may have run, another attempt could add the elements twice.
      if (reply.subarray(0, UNAVAILABLE.length).equals(UNAVAILABLE)) this.#owed.push(command);
    });
  }

  /** Call this every few tens of milliseconds. */
  tick(): void {
    const nowMs = this.#ports.clock.monotonicMs();
    for (const blocked of this.#blocked.values())
      if (blocked.state !== 'checking' && nowMs - blocked.sinceMs >= blocked.request.timeoutMs) this.#expire(blocked);
    this.#deliveries.tick();
    const owed = this.#owed;
    this.#owed = [];
    for (const command of owed) this.#giveBack(command);
    const leader = this.#ports.leader();
    const isDue = nowMs >= this.#remindMs || leader !== this.#leader;
    if (!isDue || this.#blocked.size === 0) return;
    this.#leader = leader;
    this.#remindMs = nowMs + REMIND_MS;
    const known = [...this.#blocked.values()].filter(({ state }) => state !== 'resolving');
    this.#ports.wait(
      known.map(blocked => this.#described(blocked, nowMs)),
      true,
    );
  }

  /** The reply says that there was nothing, so a majority must confirm that. */
  #expire(blocked: Blocked): void {
    const { request } = blocked;
    blocked.last = NOTHING[request.protocol];
    if (blocked.state === 'taking' || blocked.state === 'resolving') return;
    blocked.state = 'checking';
    this.#read(HAS_ELEMENTS, blocked, reply => {
      if (reply[0] === MINUS) this.#end(blocked, reply);
      else if (reply[1] === ZERO) this.#end(blocked, blocked.last!);
      else this.#take(blocked);
    });
  }
}

const ZERO = 0x30;
