import type { ChangeFault } from './configuration.ts';

/** Why the leader refused a command. It was not appended and never will be. */
export type ProposalRefusal =
  /** The command alone exceeds `maxCommandBytes`. */
  | 'too-large'
  /** The log has too many uncommitted bytes, or the leader's disk cannot take more. */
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
  /** Read leases have yet to end. They are not renewed as long as the request is repeated at every tick. */
  | { readonly reason: 'leases-pending' }
  | { readonly reason: 'learner-behind'; readonly match: number; readonly last: number }
  | { readonly reason: ChangeFault };

/** The number under which the request's outcome will appear in the effects, or why it was refused. */
export type Submission = { readonly number: number } | { readonly refusal: Refusal };
