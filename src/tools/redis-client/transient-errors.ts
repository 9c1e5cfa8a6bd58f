import { Failure } from '../../io/process/failure.ts';
import { causeOf } from '../../protocol/resp/partial-errors.ts';
import type { Reply } from './resp-client.ts';

/**
 * Why a cluster has failed a request that may succeed later.
 *
 * - `unavailable`: the node is starting, runs a long script, or has no leader or quorum. A retry never duplicates an effect.
 * - `indeterminate`: the request may have run, or may still run. Only a fenced write can be retried.
 * - `full`: the memory or the disk is full.
 */
export type TransientKind = 'unavailable' | 'indeterminate' | 'full';

const KINDS = new Map<string | undefined, TransientKind>([
  ['UNAVAILABLE', 'unavailable'],
  ['CLUSTERDOWN', 'unavailable'],
  ['LOADING', 'unavailable'],
  ['BUSY', 'unavailable'],
  ['INDETERMINATE', 'indeterminate'],
  ['OOM', 'full'],
  ['MISCONF', 'full'],
]);

/**
 * The first word of an error reply; undefined for any other reply. For `PARTIAL` it is the code of the cause, because
 * the tools repeat only the commands that have failed, or idempotent ones.
 */
export function errorCodeOf(reply: Reply<unknown>): string | undefined {
  return reply instanceof Error ? causeOf(reply.message).split(' ', 1)[0] : undefined;
}

const TOO_LARGE = /^(?:OOM (?:this request|the request|the command) needs |ERR a JSON path has at most )/;

/** Whether an error reply says that a request exceeds the limits of a node, even of an idle one. */
export function isTooLarge(reply: unknown): boolean {
  return reply instanceof Error && TOO_LARGE.test(causeOf(reply.message));
}

/** Undefined for a permanent error, and for a reply that is no error. */
export function transientKindOf(reply: Reply<unknown>): TransientKind | undefined {
  return isTooLarge(reply) ? undefined : KINDS.get(errorCodeOf(reply));
}

/** The node in this process has closed a `LocalConnection`, as it does when it is cut off. */
export class ConnectionClosed extends Failure {}

/** Whether an election or a partition has caused the failure. */
export function isInterruption(error: unknown): error is Failure {
  if (!(error instanceof Failure)) return false;
  const kind = error.cause instanceof Error ? transientKindOf(error.cause) : undefined;
  if (kind === 'unavailable' || kind === 'indeterminate') return true;
  return error instanceof ConnectionClosed || isInterruption(error.cause);
}
