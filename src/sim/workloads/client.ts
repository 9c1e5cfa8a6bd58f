import RedisParser from 'redis-parser';
import { assert } from '../../lib/assert.ts';
import type { Random } from '../../lib/ports/random.ts';
import { randomElement, randomFraction } from '../../lib/random.ts';
import type { AvailabilityCheck } from '../checkers/availability.ts';
import type { ServerConnection } from '../world/server-connection.ts';
import type { SimProcess } from '../world/sim-process.ts';
import { TraceKind } from '../world/trace.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import type { OperationOutcome } from './operation.ts';
import type { Behaviour, Connection, Pace, Request } from './workload.ts';

/** Open loop: more than ten requests a second, regardless of replies. */
export const STEADY_PACE: Pace = {
  waitsForReplies: false,
  pauseMs: random => 70 + 50 * randomFraction(random),
  timeoutMs: () => 3_000,
};

/** A client sends its first request within this time. */
const FIRST_REQUEST_MS = 120;
/** Latency between client and node, one way. */
const LATENCY_MIN_MS = 0.1;
const LATENCY_JITTER_MS = 0.2;
/** How long a client keeps a connection. It closes only when no request is in flight. */
const CONNECTION_MIN_MS = 200;
const CONNECTION_MAX_MS = 2_500;

/** A client that carries its session across connections fetches a token with every third request. */
const REQUESTS_PER_TOKEN = 3;

/** After any other `STALE` the client keeps its session, which must recover by itself. */
const ENDS_SESSION = /^STALE .*(may have been lost|lacks writes)/;

type OnReply = (reply: unknown) => void;

const IGNORED: OnReply = () => {};

/** A request in flight. */
interface Outstanding {
  readonly request: Request;
  readonly startMs: number;
}

interface Link extends Connection {
  readonly process: SimProcess;
  readonly outstanding: Outstanding[];
  /** One callback for each expected reply. */
  readonly expected: OnReply[];
  readonly timeoutMs: number;
  server: ServerConnection | undefined;
  untilMs: number;
  /** When the last bytes sent arrive, in either direction: bytes arrive in order. */
  toServerMs: number;
  toClientMs: number;
  /** When each command in transit arrives. Those with the same time form one socket read. */
  readonly arrivalsMs: number[];
}

/**
 * A Redis client with one connection to one node. It reconnects to any node when the connection closes, optionally
 * carrying its session, and never retries a request.
 */
export class SimClient {
  readonly #index: number;
  readonly #world: VirtualWorld;
  readonly #behaviour: Behaviour;
  readonly #random: Random;
  readonly #availability: AvailabilityCheck | undefined;
  readonly #parser = new RedisParser({
    returnBuffers: true,
    returnReply: reply => this.#onReply(reply),
    returnError: error => this.#onReply(error),
  });
  #link: Link | undefined;
  #issuing = false;
  #round = 0;
  #connections = 0;
  #requests = 0;
  /** The latest token of `COTERIE SESSION`. */
  #token: string | undefined;

  /** @param availability counts the client's requests. */
  constructor(index: number, world: VirtualWorld, behaviour: Behaviour, availability?: AvailabilityCheck) {
    this.#index = index;
    this.#world = world;
    this.#behaviour = behaviour;
    this.#random = world.root.fork();
    this.#availability = availability;
  }

  /** Whether a request is in flight. */
  get isWaiting(): boolean {
    return this.#link !== undefined && this.#link.outstanding.length > 0;
  }

  start(): void {
    this.#issuing = true;
    const round = ++this.#round;
    this.#world.time.in(randomFraction(this.#random) * FIRST_REQUEST_MS, () => this.#step(round));
  }

  /** Stops sending requests, but still waits for pending replies. */
  stop(): void {
    this.#issuing = false;
  }

  /** Fails the requests still in flight. */
  giveUp(): void {
    if (this.isWaiting) this.#disconnect(this.#link!);
  }

  /** Call this when the process has exited and its machine resets the connection. */
  lost(process: SimProcess): void {
    if (this.#link?.process === process) this.#disconnect(this.#link);
  }

  #step(round: number): void {
    const { pace } = this.#behaviour;
    if (this.#link !== undefined && this.#isDue(this.#link)) this.#disconnect(this.#link);
    if (!this.#issuing || round !== this.#round) return;
    this.#link ??= this.#connect();
    if (this.#link !== undefined && !(pace.waitsForReplies && this.isWaiting)) this.#issue(this.#link);
    this.#world.time.in(pace.pauseMs(this.#random), () => this.#step(round));
  }

  /** The client disconnects on a timeout, from a node that is shutting down, and also periodically. */
  #isDue({ outstanding: [oldest], untilMs, timeoutMs, process }: Link): boolean {
    const { nowMs } = this.#world.time;
    return oldest === undefined ? nowMs > untilMs || process.isDraining : nowMs - oldest.startMs > timeoutMs;
  }

  #connect(): Link | undefined {
    const { time, machines } = this.#world;
    const { db, machine, pace, recordSession } = this.#behaviour;
    const process = machine === undefined ? this.#leastLoaded() : machines.at(machine);
    if (process === undefined) return undefined;
    const link: Link = {
      name: `c${this.#index}.${++this.#connections}`,
      node: process.name,
      close: () => this.#disconnect(link),
      process,
      outstanding: [],
      expected: [],
      timeoutMs: pace.timeoutMs(this.#random),
      server: undefined,
      untilMs: time.nowMs + CONNECTION_MIN_MS + (CONNECTION_MAX_MS - CONNECTION_MIN_MS) * randomFraction(this.#random),
      toServerMs: 0,
      toClientMs: 0,
      arrivalsMs: [],
    };
    const restored = this.#token === undefined ? IGNORED : recordSession!(link.name, [this.#token]);
    this.#toServer(link, () =>
      process.enter(() => {
        link.server = process.accept(`client:${this.#index}`, replies => this.#reply(link, replies));
        if (db !== 0) this.#request(link, toArgs('select', String(db)), IGNORED);
        if (this.#token !== undefined) this.#request(link, toArgs('coterie', 'session', this.#token), restored);
      }),
    );
    return link;
  }

  /**
   * Chooses a node with the fewest connections, as a load balancer would, so that a restarted node gets its share at
   * once.
   */
  #leastLoaded(): SimProcess | undefined {
    const running = this.#world.machines.running().filter(({ isDraining }) => !isDraining);
    const fewest = Math.min(...running.map(({ node }) => node.clients.sessions.size));
    return randomElement(
      this.#random,
      running.filter(({ node }) => node.clients.sessions.size === fewest),
    );
  }

  #disconnect(link: Link): void {
    if (link !== this.#link) return;
    const { process, outstanding } = link;
    this.#link = undefined;
    // The reply to `EXEC` may have arrived in part.
    this.#parser.reset();
    for (const { request } of outstanding) this.#end(request, 'lost', undefined);
    this.#toServer(link, () => process.enter(() => process.disconnect(link.server!)));
  }

  // Requests

  #issue(link: Link): void {
    const { nowMs } = this.#world.time;
    const { db, recordSession } = this.#behaviour;
    for (const request of this.#behaviour.next(link)) {
      const { commands } = request;
      this.#availability?.began(request, nowMs, {
        db,
        machine: link.process.index,
        carriesSession: recordSession !== undefined,
        mayTakeLong: request.isUnbounded === true || link.outstanding.some(each => each.request.isUnbounded),
      });
      link.outstanding.push({ request, startMs: nowMs });
      for (const [i, args] of commands.entries()) this.#send(link, args, i === commands.length - 1);
    }
  }

  /** @param isLast whether the reply completes the oldest outstanding request. */
  #send(link: Link, args: readonly Buffer[], isLast: boolean): void {
    const { time, trace } = this.#world;
    const { process } = link;
    this.#toServer(link, () => {
      const hasMore = link.arrivalsMs.shift() === link.arrivalsMs[0];
      if (!process.running) return;
      trace.record(TraceKind.request, time.nowMs, this.#index, process.index);
      for (const arg of args) trace.bytes(arg);
      process.enter(() => {
        this.#request(link, args, isLast ? reply => this.#ended(link, reply) : IGNORED, hasMore);
        if (isLast) this.#fetchTokenIfDue(link);
      });
    });
    link.arrivalsMs.push(link.toServerMs);
  }

  #fetchTokenIfDue(link: Link): void {
    const { recordSession } = this.#behaviour;
    if (recordSession === undefined || ++this.#requests % REQUESTS_PER_TOKEN !== 0) return;
    const record = recordSession(link.name, []);
    this.#request(link, toArgs('coterie', 'session'), reply => {
      record(reply);
      if (!(reply instanceof Error)) this.#token = String(reply);
    });
  }

  /** Hands a command to the node. Call this within `enter` of the process. */
  #request(link: Link, args: readonly Buffer[], onReply: OnReply, hasMore = false): void {
    link.expected.push(onReply);
    link.server!.request(args, hasMore);
  }

  /** Runs an action when bytes that are sent now reach the node's machine. */
  #toServer(link: Link, action: () => void): void {
    const { time } = this.#world;
    link.toServerMs = Math.max(link.toServerMs, time.nowMs + this.#latencyMs());
    time.at(link.toServerMs, action);
  }

  // Replies

  /**
   * Delivers bytes from the node. They may arrive after the process has exited, but not after the connection has
   * closed.
   */
  #reply(link: Link, replies: Buffer): void {
    const { time, trace } = this.#world;
    link.toClientMs = Math.max(link.toClientMs, time.nowMs + this.#latencyMs());
    time.at(link.toClientMs, () => {
      if (link !== this.#link) return;
      trace.record(TraceKind.reply, time.nowMs, link.process.index, this.#index, replies);
      this.#parser.execute(replies);
    });
  }

  #onReply(reply: unknown): void {
    const onReply = this.#link!.expected.shift();
    assert(onReply !== undefined, 'A node sent a reply without a request');
    onReply(reply);
  }

  #ended(link: Link, reply: unknown): void {
    const oldest = link.outstanding.shift()!;
    const { request } = oldest;
    if (reply instanceof Error) {
      if (ENDS_SESSION.test(reply.message)) this.#resetSession(link);
      return this.#end(request, reply.message.startsWith('UNAVAILABLE') ? 'unavailable' : 'refused', reply);
    }
    const args = request.continuation?.(reply);
    if (args === undefined) return this.#end(request, 'ok', reply);
    link.outstanding.push(oldest);
    this.#send(link, args, true);
  }

  #end(request: Request, outcome: OperationOutcome, reply: unknown): void {
    request.ended(outcome, reply);
    this.#availability?.ended(request, outcome, reply, this.#world.time.nowMs);
  }

  /** What the session has seen may be permanently lost, so the client starts a new one. */
  #resetSession(link: Link): void {
    this.#token = undefined;
    link.untilMs = 0;
  }

  #latencyMs(): number {
    return LATENCY_MIN_MS + LATENCY_JITTER_MS * randomFraction(this.#random);
  }
}

function toArgs(...args: readonly string[]): readonly Buffer[] {
  return args.map(arg => Buffer.from(arg));
}
