import { fnv1a } from '../../lib/fnv1a.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { BUSY, isMember, STALE, type Topology } from '../topology/topology.ts';
import type { TopologyCommand } from './commands.ts';

/** Called when a request completes, with the reason if it failed. */
export type RequestDone = (error: string | undefined) => void;

interface Request {
  readonly command: TopologyCommand;
  readonly done: RequestDone;
  readonly untilMs: number;
  sentMs: number;
  /** The last response was `BUSY`. */
  wasBusy: boolean;
}

export const NO_MAJORITY = 'the placement group cannot reach a majority, so the ring cannot change';

/** Monotonic milliseconds. */
const RETRY_MS = 500;
const REQUEST_TIMEOUT_MS = 10_000;
const MAX_REQUESTS = 64;

/**
 * The steps that this node has submitted to the placement group. Each is retried every 500 ms, plus two round trips
 * between regions: to the leader, and for the commit. It times out after 10 s.
 */
export class Requests {
  readonly #self: NodeName;
  readonly #send: (id: number, command: TopologyCommand) => void;
  readonly #roundTripMs: () => number;
  readonly #pending = new Map<number, Request>();
  /**
   * Below 2^32. Starts from a hash of the actor, so that responses to an earlier process of this node match nothing.
   */
  #nextId: number;

  /** @param send sends to the leader of the placement group; the message may be lost. */
  constructor(actor: string, send: (id: number, command: TopologyCommand) => void, roundTripMs: () => number) {
    this.#roundTripMs = roundTripMs;
    this.#self = nodeOfActor(actor);
    this.#nextId = fnv1a(actor);
    this.#send = send;
  }

  /** @param done is called once. */
  add(command: TopologyCommand, done: RequestDone, nowMs: number): void {
    if (this.#pending.size >= MAX_REQUESTS) return done('too many ring changes are pending');
    const untilMs = nowMs + REQUEST_TIMEOUT_MS;
    this.#pending.set(this.#nextId, { command, done, untilMs, sentMs: Number.NEGATIVE_INFINITY, wasBusy: false });
    this.#nextId = (this.#nextId + 1) >>> 0;
    this.tick(nowMs);
  }

  /** Call this every 100 ms. */
  tick(nowMs: number): void {
    for (const [id, request] of this.#pending) {
      if (nowMs >= request.untilMs) this.#finish(id, request.wasBusy ? BUSY : NO_MAJORITY);
      else if (nowMs - request.sentMs >= RETRY_MS + 2 * this.#roundTripMs()) {
        request.sentMs = nowMs;
        this.#send(id, request.command);
      }
    }
  }

  /** A request that is rejected as `BUSY` is retried until it times out. */
  onOutcome(id: number, error: string | undefined): void {
    if (error !== BUSY) return this.#finish(id, error);
    const request = this.#pending.get(id);
    if (request !== undefined) request.wasBusy = true;
  }

  /**
   * Completes the join requests of nodes that are members now. If such a node left at once, a retry would add it again.
   */
  finishJoins(topology: Topology): void {
    for (const [id, { command }] of this.#pending) {
      if (command.type !== 'join') continue;
      const { name } = command.member;
      if (name !== this.#self && isMember(topology, name)) this.#finish(id, undefined);
    }
  }

  #finish(id: number, error: string | undefined): void {
    const request = this.#pending.get(id);
    this.#pending.delete(id);
    request?.done(error);
  }
}

/** Whether a request that failed with this error may succeed on retry. Advice may follow the error. */
export function isRetryable(error: string): boolean {
  return [NO_MAJORITY, BUSY, STALE].some(start => error.startsWith(start));
}

/** For an operator's request: adds the way out to the error of a frozen ring. */
export function withRecoveryAdvice(done: RequestDone): RequestDone {
  const advice = 'if its voters have lost their data, run COTERIE GROUPS BOOTSTRAP PLACEMENT';
  return error => done(error === NO_MAJORITY ? `${error}; ${advice}` : error);
}
