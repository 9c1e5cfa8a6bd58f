import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { sum, totalLength } from '../../lib/sum.ts';
import { causeOf } from '../../protocol/resp/partial-errors.ts';
import { PAST_DEADLINE } from '../../storage/operations/outcome.ts';
import { BatchAllowance } from './batch-allowance.ts';
import { type Connection, type Reply, type Request, TIMEOUT_MS } from './resp-client.ts';
import { transientKindOf } from './transient-errors.ts';

/** The node that judges a deadline may have a slower clock: the default of `max-clock-drift`. */
const SKEW_MS = 2_000;
const POLL_MS = 20;
const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** Sets no deadline. A node that has the command replies with its time. */
export const READ_CLOCK: Request = ['COTERIE', 'DEADLINE', '0'];

/** Gives each batch of requests a deadline on its node's clock, so that a node that stalls cannot run it much later. */
export class WriteDeadlines {
  readonly #allowance = new BatchAllowance();
  /** The batches that may still run, each with the local time after which it cannot. */
  readonly #open = new Set<{ readonly untilMs: number }>();
  #isStopping = false;

  /**
   * @param connection must be authenticated, and not inside a transaction between two calls of `send`.
   * @param clock its node's reply to `READ_CLOCK`, just received. Releases up to 0.8.0 get no deadlines.
   */
  guard<Text>(connection: Connection<Text>, clock: Reply<unknown>): Connection<Text> {
    if (typeof clock !== 'number') return connection;
    /** The node's time minus the local one. */
    let offsetMs = clock - performance.now();
    const send: Connection<Text>['send'] = async (requests, timeoutMs = TIMEOUT_MS) => {
      while (this.#isStopping) await sleep(POLL_MS);
      const sentMs = performance.now();
      const sent = this.#allowance.begin(sum(requests.map(totalLength)), sentMs);
      // After the timeout the reply is no longer awaited.
      const dueMs = sentMs + Math.min(sent.allowanceMs, timeoutMs);
      const batch = { untilMs: dueMs + SKEW_MS };
      this.#open.add(batch);
      const deadline = ['COTERIE', 'DEADLINE', String(Math.floor(dueMs + offsetMs))];
      const [nodeMs, ...replies] = await connection.send([deadline, ...requests], timeoutMs).catch(error => {
        this.#allowance.end(sent, false, performance.now());
        throw error;
      });
      // The node has read its clock at some time during the round trip.
      if (typeof nodeMs === 'number')
        offsetMs = Math.min(Math.max(offsetMs, nodeMs - performance.now()), nodeMs - sentMs);
      const errors = replies.flat().filter(reply => reply instanceof Error);
      const wasLate = errors.some(({ message }) => causeOf(message) === PAST_DEADLINE.error);
      this.#allowance.end(sent, wasLate, performance.now());
      this.#replied(batch, errors);
      return replies;
    };
    return { send, close: () => connection.close() };
  }

  #replied(batch: { readonly untilMs: number }, errors: readonly Error[]): void {
    // Outside of strong keyspaces, a write that was `UNAVAILABLE` may still run too.
    const mayRun = errors.some(error => ['unavailable', 'indeterminate'].includes(transientKindOf(error) ?? ''));
    if (!mayRun) this.#open.delete(batch);
    for (const each of this.#open) if (each.untilMs < performance.now()) this.#open.delete(each);
  }

  /** Runs the action. After its failure, `SIGINT` or `SIGTERM`, the process ends only once no batch can run any more. */
  async outlast(action: () => Promise<void>): Promise<void> {
    const stop = (signal: (typeof STOP_SIGNALS)[number]): void =>
      void this.#stop().then(() => process.exit(128 + constants.signals[signal]));
    for (const signal of STOP_SIGNALS) process.on(signal, stop);
    try {
      await action();
    } finally {
      await this.#settle();
      for (const signal of STOP_SIGNALS) process.off(signal, stop);
    }
  }

  #stop(): Promise<void> {
    this.#isStopping = true;
    return this.#settle();
  }

  async #settle(): Promise<void> {
    while (this.#open.values().some(({ untilMs }) => untilMs > performance.now())) await sleep(POLL_MS);
  }
}
