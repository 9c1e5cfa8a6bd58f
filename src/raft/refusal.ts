import type { ChangeFault } from './configuration.ts';
import type { RaftLimits } from './options.ts';

/** Why the leader refused a command. It was not appended and never will be. */
export type ProposalRefusal =
  /** The command alone exceeds `maxCommandBytes`. */
  | 'too-large'
  /** The log has too many uncommitted bytes. */
  | 'backlog-full'
  /** The leader is transferring leadership. */
  | 'transferring'
  /** The leader's deduplication table for forwarded commands is full. */
  | 'too-many-origins';

/** Why a member refused a request. */
export type Refusal =
  | { readonly reason: 'no-leader' }
  | { readonly reason: 'not-leader'; readonly leader: string | undefined }
  | { readonly reason: Exclude<ProposalRefusal, 'backlog-full' | 'too-large'> }
  | { readonly reason: 'backlog-full' | 'too-large'; readonly bytes: number; readonly maxBytes: number }
  | { readonly reason: 'too-many-pending'; readonly max: number }
  | { readonly reason: 'change-pending'; readonly index: number }
  /** The leader has not committed an entry of its own term yet. */
  | { readonly reason: 'term-not-committed' }
  | { readonly reason: 'learner-behind'; readonly match: number; readonly last: number }
  | { readonly reason: ChangeFault };

/** The number under which the request's outcome will appear in the effects, or why it was refused. */
export type Submission = { readonly number: number } | { readonly refusal: Refusal };

/** Why a command of this size cannot be added to a backlog; undefined if it can. */
export function refusalBySize(limits: RaftLimits, bytes: number, backlogBytes: number): Refusal | undefined {
  const { maxCommandBytes, maxUncommittedBytes: maxBytes } = limits;
  if (bytes > maxCommandBytes) return { reason: 'too-large', bytes, maxBytes: maxCommandBytes };
  // A command above the limit does not wait for an empty backlog, which a busy group never has.
  const fits = backlogBytes + (bytes > maxBytes ? 0 : bytes) <= maxBytes;
  return fits ? undefined : { reason: 'backlog-full', bytes: backlogBytes, maxBytes };
}
