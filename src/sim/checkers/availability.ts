import { isLocal } from '../options.ts';
import type { Report } from '../violation.ts';
import type { OperationOutcome } from '../workloads/operation.ts';
import type { Request } from '../workloads/workload.ts';

/** The condition of the cluster while operations are counted. */
export type Condition = 'fault-free' | 'one-down' | 'region-away';

/** The circumstances in which a client sent a request. */
export interface Origin {
  readonly db: number;
  /** The index of the machine that the client is connected to. */
  readonly machine: number;
  readonly carriesSession: boolean;
  /** Whether this request, or one in flight before it on the connection, is `Request.isUnbounded`. */
  readonly mayTakeLong: boolean;
}

/** Selects the requests that count in a window. */
export type Covers = (origin: Origin) => boolean;

const EVERY_REQUEST: Covers = () => true;

export interface Availability {
  operations: number;
  failed: number;
}

/** The share of operations that must succeed (invariant 11). */
const REQUIRED_SHARE = 0.999;
/** A slower operation counts as failed, even if it gets a reply. */
const MAX_LATENCY_MS = 1_500;
/** The fraction that may be rejected with `STALE`. */
const MAX_STALE_SHARE = 0.01;
const MIN_ROUND_TRIP_MS = 50;
const MAX_FAILURES_SHOWN = 10;

/** Whether a command does not suit the value that it found. */
export function isTypeError(reply: unknown): boolean {
  return reply instanceof Error && /^(WRONGTYPE|ERR value is not an integer)/.test(reply.message);
}

/**
 * Checks that at least 99.9 % of operations succeed without faults, or with one node down (invariant 11).
 *
 * Only operations that start in a *window* count. A fault-free window opens when all nodes are alive, linked and fully
 * rebuilt. A one-down window opens after a grace period for failure detection, and closes when the node restarts. An
 * operation succeeds if it gets a non-error reply within 1.5 s. One that starts in the last 1.5 s of a window and
 * completes after it does not count, because it may have hit the next fault.
 *
 * `STALE` is the correct reply to a client that has seen data held only by the lost node. At W = 1 that is only its
 * last few writes, so such replies are rare.
 *
 * With several regions, the local levels must also succeed while a region is away. And without a fault they must reply
 * in less than a round trip to another region, unless the client has brought its session from elsewhere.
 *
 * **No false positives:** in a window the network is fast and lossless, two of three replicas are up, and the nodes
 * know which. So every operation completes within a few round trips.
 */
export class AvailabilityCheck {
  /** Counts all operations, inside or outside windows. */
  readonly operations: Record<OperationOutcome, number> = { ok: 0, unavailable: 0, refused: 0, lost: 0 };
  readonly conditions: Readonly<Record<Condition, Availability>> = {
    'fault-free': { operations: 0, failed: 0 },
    'one-down': { operations: 0, failed: 0 },
    'region-away': { operations: 0, failed: 0 },
  };
  readonly #failures: string[] = [];
  readonly #stale: Record<Condition, number> = { 'fault-free': 0, 'one-down': 0, 'region-away': 0 };
  /** Operations in flight in the open window, with their start times. */
  readonly #inFlight = new Map<Request, number>();
  /** Those of them that must not wait for another region. */
  readonly #local = new WeakSet<Request>();
  /** Those at `quorum` in several regions, where concurrent writes to a key may fail (docs/operating/regions.md). */
  readonly #global = new WeakSet<Request>();
  readonly #roundTripMs: number;
  #crossed: string | undefined;
  #condition: Condition | undefined;
  #covers = EVERY_REQUEST;

  /** @param roundTripMs between regions. One that is too short to tell from the time for a flush is ignored. */
  constructor(roundTripMs = 0) {
    this.#roundTripMs = roundTripMs < MIN_ROUND_TRIP_MS ? Number.POSITIVE_INFINITY : roundTripMs;
  }

  open(condition: Condition, covers = EVERY_REQUEST): void {
    this.#covers = covers;
    this.#condition = condition;
  }

  close(nowMs: number): void {
    if (this.#condition === undefined) return;
    for (const [request, startMs] of this.#inFlight) {
      if (nowMs - startMs >= MAX_LATENCY_MS) this.#count(this.#condition, request, false);
    }
    this.#inFlight.clear();
    this.#condition = undefined;
  }

  began(request: Request, nowMs: number, origin?: Origin): void {
    if (this.#condition === undefined || (origin !== undefined && !this.#covers(origin))) return;
    this.#inFlight.set(request, nowMs);
    if (origin !== undefined && !isLocal(origin.db) && Number.isFinite(this.#roundTripMs)) this.#global.add(request);
    if (origin !== undefined && isLocal(origin.db) && !origin.carriesSession && !origin.mayTakeLong)
      this.#local.add(request);
  }

  ended(request: Request, outcome: OperationOutcome, reply: unknown, nowMs: number): void {
    this.operations[outcome]++;
    const startMs = this.#inFlight.get(request);
    if (startMs === undefined || this.#condition === undefined) return;
    this.#inFlight.delete(request);
    if (this.#condition === 'fault-free' && nowMs - startMs >= this.#roundTripMs && this.#local.has(request))
      this.#crossed ??= `an operation at a local level took ${Math.round(nowMs - startMs)} ms: ${request.describe()}`;
    const isStale = reply instanceof Error && reply.message.startsWith('STALE');
    if (isStale) this.#stale[this.#condition]++;
    const isServed = outcome === 'ok' || (request.mixesTypes === true && isTypeError(reply));
    const isContested =
      this.#global.has(request) && reply instanceof Error && reply.message.includes('has replaced this one');
    this.#count(this.#condition, request, isStale || isContested || (isServed && nowMs - startMs < MAX_LATENCY_MS));
  }

  check(report: Report): void {
    if (this.#crossed !== undefined) report({ kind: 'crossed', what: this.#crossed });
    for (const condition of ['fault-free', 'one-down', 'region-away'] as const) {
      const { operations, failed } = this.conditions[condition];
      const stale = this.#stale[condition];
      if (stale > Math.max(1, operations * MAX_STALE_SHARE))
        report({ kind: 'unavailable', what: `${stale} of ${operations} operations were STALE (${condition})` });
      if (operations === 0 || failed <= operations * (1 - REQUIRED_SHARE)) continue;
      const what = `${failed} of ${operations} operations failed (${condition}):\n  ${this.#failures.join('\n  ')}`;
      report({ kind: 'unavailable', what });
    }
  }

  #count(condition: Condition, request: Request, succeeded: boolean): void {
    this.conditions[condition].operations++;
    if (succeeded) return;
    this.conditions[condition].failed++;
    if (this.#failures.length < MAX_FAILURES_SHOWN) this.#failures.push(`${condition}: ${request.describe()}`);
  }
}
