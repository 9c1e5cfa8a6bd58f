import type { MemberId } from './configuration.ts';
import type { Entry, Position } from './entry.ts';
import type { Message } from './messages.ts';
import type { ProposalRefusal } from './refusal.ts';
import type { SnapshotChunk } from './snapshot.ts';

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/** What a member must have on disk besides its log (§5.1, figure 2). */
export interface HardState {
  readonly term: number;
  /** The candidate that this member voted for in this term. */
  readonly vote: MemberId | undefined;
  /** See `Log.floor`. */
  readonly floor?: Position;
}

/**
 * The outcome of a local proposal:
 * - `committed`: at this index. The entry is among the `committed` entries of the same effects.
 * - `dropped`: it was never appended, or was overwritten, and will never be committed. It is safe to retry.
 * - `refused`: the leader did not append it. It is safe to retry.
 * - `unknown`: a snapshot replaced the part of the log where the entry would be.
 */
export type Decision =
  | { readonly number: number; readonly outcome: 'committed'; readonly index: number }
  | { readonly number: number; readonly outcome: 'dropped' | 'unknown' }
  | { readonly number: number; readonly outcome: 'refused'; readonly reason: ProposalRefusal };

/**
 * The work that a member hands to its host, like etcd's `Ready`. The host must do it in this order:
 *
 * 1. **Persist** `hardState`, then `snapshotChunks`, then `entries`, durably (fsync). A crash may leave any prefix of
 *    that list on disk, such as a term without its entries, but never a later item without all earlier ones.
 *    - Append `snapshotChunks` to the incoming snapshot of that position; offset 0 restarts it. The last chunk installs
 *      the snapshot and deletes *all* entries, atomically. With `discardsBeforeSnapshot`, a first chunk that is not the
 *      last allows the host to free its state machine; the disk keeps its content until the last.
 *    - `entries` replace whatever the disk has from the first entry's index on.
 * 2. **Send** `messages`. They may rely on what step 1 has persisted. It is safe to lose, duplicate or reorder them.
 * 3. **Apply**: if a last chunk was persisted, load that snapshot into the state machine. Then apply `committed`, in
 *    order.
 * 4. **Resolve** `decisions` and `reads`. For each listed read, the state machine now has every entry that any member
 *    had committed when the read began.
 *
 * Then call `Raft.done(effects)`, and only then take the next effects. In between the member may receive messages and
 * ticks. Steps 3 and 4 may finish later, if `Raft.takeEffects` is passed `isApplying`.
 */
export interface Effects {
  /** Undefined if it has not changed. */
  readonly hardState: HardState | undefined;
  readonly snapshotChunks: readonly SnapshotChunk[];
  readonly entries: readonly Entry[];
  readonly messages: readonly Message[];
  readonly committed: readonly Entry[];
  readonly decisions: readonly Decision[];
  /** Numbers that `Raft.read` returned. */
  readonly reads: readonly number[];
}
