import type { MemberId } from './configuration.ts';
import type { Entry } from './entry.ts';

/** Consecutive entries, and the term of the one before them. */
export interface EntryRun {
  readonly prevTerm: number;
  readonly entries: readonly Entry[];
}

/** The entries that another member lacks. */
export interface NeededEntries {
  /** They follow this index. */
  readonly after: number;
  /** Whether a snapshot transfer of some other member may depend on them. */
  readonly mayFollowSnapshot: boolean;
}

/** Committed entries right before those of the `Log`, which the host keeps outside memory for lagging followers. */
export interface OlderEntries {
  /** Infinite if there are none. It may rise at any time. */
  readonly first: number;
  /**
   * Entries from `from` on, up to `maxBytes` but at least one. Undefined while they are being loaded: the host then
   * takes effects again.
   *
   * @param to the member that gets them.
   */
  read(from: number, maxBytes: number, to: MemberId): EntryRun | undefined;
}
