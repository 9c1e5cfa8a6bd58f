/*
 * A write with an unknown outcome may still run at any later time, for example from a voter that has stalled. A plain
 * retry could then add elements twice, and the first copy could overwrite what a client writes after the import. So each
 * batch is one transaction that watches and changes a key of its own, the fence:
 *
 *     WATCH fence, MULTI, the batch, SET fence number, DEL fence, EXEC
 *
 * Once a copy has run, no earlier one can. A batch that must not run twice omits the DEL, and its retry first reads the
 * fence. The next batch deletes it.
 */

import { randomUUID } from 'node:crypto';
import type { Reply, Request } from './resp-client.ts';
import { commandsOf, outcomeOf, RetryableError, type SendRequests, type Step, transaction } from './restore-step.ts';

/** The TTL of the fence, in case the process is interrupted. */
const LEFTOVER_MS = 3_600_000;

/** Sends batches to a strong keyspace, so that they can be retried after `INDETERMINATE`. */
export class FencedSender {
  readonly #send: SendRequests;
  readonly #fence = `coterie-restore:${randomUUID()}`;
  #isPermitted: boolean | undefined;
  #batches = 0;
  /** The first step of the last batch, by which a retry is recognized. */
  #firstStep: Step | undefined;

  constructor(send: SendRequests) {
    this.#send = send;
  }

  /** Whether the user has permission for the fence and its commands. @throws Failure */
  async isPermitted(): Promise<boolean> {
    if (this.#isPermitted === undefined) {
      const replies = await this.#send([...this.#watch(), ...this.#transaction([['GET', this.#fence]], false)]);
      this.#isPermitted = !replies.some(reply => reply instanceof Error && reply.message.startsWith('NOPERM'));
    }
    return this.#isPermitted;
  }

  /** @returns the outcome of each step. @throws Failure */
  async send(steps: readonly Step[]): Promise<readonly Reply[]> {
    const first = steps[0]!;
    const runsOnce = first.runsOnce === true;
    const isRetry = first === this.#firstStep;
    this.#firstStep = first;
    if (!isRetry) this.#batches++;
    const readsFence = isRetry && runsOnce;
    if (readsFence) {
      const found = outcomeOf(await this.#send([...this.#watch(), ['GET', this.#fence]]));
      if (found instanceof Error) return [retryableIfUnknown(found)];
      if (found === String(this.#batches)) return ['OK'];
    }
    const commands = steps.map(commandsOf);
    const replies = await this.#send([
      ...(readsFence ? [] : this.#watch()),
      ...this.#transaction(commands.flat(), runsOnce),
    ]);
    const results = replies.at(-1);
    if (!Array.isArray(results)) {
      const error = replies.find(reply => reply instanceof Error);
      return steps.map(() =>
        error ? retryableIfUnknown(error) : new RetryableError('that a watched key has changed'),
      );
    }
    // Near the memory limit, the fence itself may fail.
    const unfenced = isRetry && results.find(reply => reply instanceof Error);
    if (unfenced) return steps.map(() => unfenced);
    let end = 0;
    return commands.map(({ length }) => {
      end += length;
      return outcomeOf(results.slice(end - length, end));
    });
  }

  #watch(): readonly Request[] {
    return [['UNWATCH'], ['WATCH', this.#fence]];
  }

  #transaction(commands: readonly Request[], keepsFence: boolean): readonly Request[] {
    const set = ['SET', this.#fence, String(this.#batches), 'PX', String(LEFTOVER_MS)];
    return transaction(...commands, set, ...(keepsFence ? [] : [['DEL', this.#fence]]));
  }
}

function retryableIfUnknown(error: Error): Error {
  return error.message.startsWith('INDETERMINATE ') ? new RetryableError(error.message) : error;
}
