import { slotOf } from '../../protocol/redis/slots.ts';
import { firstErrorIn, type Reply, type Request } from '../redis-client/resp-client.ts';

const BYTES_PER_ARGUMENT = 16;

/** Precedes a command that changes an index. It is then idempotent, and replies with `OK` or the reason for a refusal. */
export const REPLAY = 'FT._REPLAY';

/** Requests that succeed or are retried together: a single one, or a transaction. */
export interface Step {
  readonly requests: readonly Request[];
  /** All keys of a step are in the slot of this one. By default it is the first argument of the first command. */
  readonly key?: string | Uint8Array | undefined;
  /** Whether this step finishes restoring a key. */
  readonly completesKey: boolean;
  /** The reply by which the step reports that its key exists, and that it has left it alone. */
  readonly replyIfExists?: null | 1;
  /** Whether the caller needs the reply. Such a step is idempotent, and alone in its batch. */
  readonly isQuery?: boolean;
  /**
   * Whether the step is not idempotent. It is then alone in its batch, and a run of such steps ends with an idempotent
   * one.
   */
  readonly runsOnce?: boolean;
  /** Whether the step only deletes, and must work at the memory limit. It is then alone in its batch. */
  readonly freesMemory?: boolean;
  /** Whether the step needs working memory in proportion to the stored value, however short its requests are. */
  readonly mayBeTooLarge?: boolean;
}

/** Sends pipelined requests. @throws Failure */
export type SendRequests<Text = string> = (requests: readonly Request[]) => Promise<readonly Reply<Text>[]>;

export function transaction(...requests: readonly Request[]): readonly Request[] {
  return [['MULTI'], ...requests, ['EXEC']];
}

/** The requests of a step, without `MULTI` and `EXEC`. */
export function commandsOf({ requests }: Step): readonly Request[] {
  return requests.length === 1 ? requests : requests.slice(1, -1);
}

export function slotOfStep(step: Step): number {
  const key = step.key ?? commandsOf(step)[0]![1]!;
  return slotOf(typeof key === 'string' ? Buffer.from(key) : key);
}

/** Each argument adds the payload that would take as much of a node's working memory. */
export function bytesOfStep({ requests }: Step): number {
  let bytes = 0;
  for (const request of requests) for (const arg of request) bytes += arg.length + BYTES_PER_ARGUMENT;
  return bytes;
}

/** An outcome after which the same steps can safely be sent again, although its code does not say so. */
export class RetryableError extends Error {
  override readonly name = 'RetryableError';
}

/** Sends steps without a fence. @returns the outcome of each. @throws Failure */
export async function sendPipelined(send: SendRequests, steps: readonly Step[]): Promise<readonly Reply[]> {
  const requests = steps.map(step => step.requests);
  return outcomesOf(requests, await send(requests.flat()));
}

/** For each step its last reply, or its first error: after an error, `EXEC` only reports that it was aborted. */
export function outcomesOf(steps: readonly (readonly Request[])[], replies: readonly Reply[]): readonly Reply[] {
  let end = 0;
  return steps.map(({ length }) => {
    end += length;
    const own = replies.slice(end - length, end);
    return firstErrorIn(own.flat()) ?? own.at(-1)!;
  });
}
