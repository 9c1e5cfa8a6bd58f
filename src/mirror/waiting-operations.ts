import type { KeyOperation } from '../commands/core/key-operation.ts';
import { admittedBytesOf } from '../storage/operations/mutation.ts';
import { type Outcome, type OutcomeSink, staleError } from '../storage/operations/outcome.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import type { MirrorSession } from './mirror-session.ts';

interface Waiting {
  readonly operation: KeyOperation;
  readonly sink: OutcomeSink;
  readonly session: MirrorSession | undefined;
  readonly untilMs: number;
}

const MAX_WAITING = 10_000;

/**
 * Client operations that wait briefly for a catch-up, or for writes that their session has seen. Writes that wait for a
 * slower peer or `MirrorFreshness` are never rejected: each connection has one such command, and stops reading.
 */
export class WaitingOperations {
  readonly #keyspace: MirrorKeyspace;
  readonly #timeoutMs: () => number;
  #waiting: Waiting[] = [];

  constructor(keyspace: MirrorKeyspace, timeoutMs: () => number) {
    this.#keyspace = keyspace;
    this.#timeoutMs = timeoutMs;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** The values that have passed the check against `maxmemory`, and will be stored without another. */
  get admittedBytes(): number {
    return this.#waiting.reduce(
      (sum, { operation }) => sum + (operation.kind === 'write' ? admittedBytesOf(operation.mutation) : 0),
      0,
    );
  }

  add(operation: KeyOperation, sink: OutcomeSink, session: MirrorSession | undefined, nowMs: number): void {
    const waiting = { operation, sink, session, untilMs: nowMs + this.#timeoutMs() };
    if (this.#waiting.length < MAX_WAITING || this.#isThrottled(waiting)) this.#waiting.push(waiting);
    else sink.complete(this.#rejectionOf(waiting));
  }

  /** Runs the operations that are ready, and rejects those that have timed out. */
  advance(
    nowMs: number,
    mustWait: (operation: KeyOperation, session: MirrorSession | undefined) => boolean,
    run: (operation: KeyOperation, sink: OutcomeSink) => void,
  ): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const each of waiting) {
      const { operation, sink, session, untilMs } = each;
      if (!mustWait(operation, session)) run(operation, sink);
      else if (this.#isThrottled(each)) this.#waiting.push({ ...each, untilMs: nowMs + this.#timeoutMs() });
      else if (nowMs >= untilMs) sink.complete(this.#rejectionOf(each));
      else this.#waiting.push(each);
    }
  }

  #isThrottled({ session }: Waiting): boolean {
    return this.#keyspace.isComplete && session?.isSatisfied !== false;
  }

  #rejectionOf({ session }: Waiting): Outcome {
    if (this.#keyspace.isComplete && session?.isSatisfied === false) return staleError(session.giveUp());
    const { db } = this.#keyspace.policy;
    return { status: 'refused', error: `LOADING this node is copying the keys of database ${db} from another node` };
  }
}
