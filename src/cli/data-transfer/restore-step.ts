import type { Reply, Request } from '../resp-client.ts';

/** Requests that succeed or are retried together: a single one, or a transaction. */
export interface Step {
  readonly requests: readonly Request[];
  /** Whether this step finishes restoring a key. */
  readonly completesKey: boolean;
  /** Whether the caller needs the reply. Such a step is idempotent, and alone in its batch. */
  readonly isQuery?: boolean;
  /**
   * Whether the step is not idempotent. It is then alone in its batch, and a run of such steps ends with an idempotent
   * one.
   */
  readonly runsOnce?: boolean;
  /** Whether the step only deletes, and must work at the memory limit. It is then alone in its batch. */
  readonly freesMemory?: boolean;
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
