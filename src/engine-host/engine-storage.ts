import type { Clock } from '../lib/ports/clock.ts';
import type { Disk, DiskFailure, KeyRange } from '../lib/ports/disk.ts';
import type { Rewrite, RewriteBudget } from '../lib/rewrite.ts';

/**
 * How much of a keyspace would survive if the process crashed now.
 *
 * - `complete`: every write that this node has acknowledged, and all data that other nodes dropped because it had them.
 * - `torn`: the same, unless the last batch is damaged (`Disk.torn`).
 * - `missing-tail`: all but the most recent writes (`durability: batched`).
 */
export type Completeness = 'complete' | 'torn' | 'missing-tail';

export interface StoragePorts {
  readonly disk: Disk;
  /** The uncorrected wall clock: after a restart, stored times are read before any clock correction is known. */
  readonly clock: Clock;
  /** Whether no other node has the data. Then a replica that cannot be loaded is reported as corrupt, not discarded. */
  readonly isOnlyCopy: boolean;
  /** @param completeness undefined if more than the most recent writes may be missing. */
  setCompleteness(db: number, completeness: Completeness | undefined): void;
  /** Copies these keys to where an operator can restore them from, and then calls back. It retries until it succeeds. */
  setAside(ranges: readonly KeyRange[], done: () => void): void;
}

/** The result of loading an engine's data. */
export interface Recovered {
  readonly records: number;
  /** Entries that were deleted because their checksums failed. */
  readonly damaged: number;
}

/**
 * An engine's persistence. All data is loaded before the node takes part in the cluster, and every later change is
 * written through.
 */
export interface EngineStorage {
  /** Whether the keys on disk lack acknowledged writes, which only a log has. A backup or archive would lack them too. */
  readonly isUnsaved?: boolean;
  /**
   * Loads the data after a restart.
   *
   * @param completeness as persisted by the previous process, by database number.
   * @param isDamaged whether that information was damaged. Then no keyspace counts as complete.
   */
  restore(
    completeness: ReadonlyMap<number, Completeness>,
    isDamaged: boolean,
    done: (failure: DiskFailure | undefined, recovered: Recovered) => void,
  ): void;
  /** Called when all engines have loaded. @param isOwner whether this node owns slots on the persisted ring. */
  resume?(isOwner: boolean): void;
  /** Called when a node with an empty disk has bootstrapped or joined a cluster. */
  begin(): void;
  /** Writes all of the engine's data again, because the disk has lost an unknown part of it. */
  rewrite(budget: RewriteBudget): Rewrite;
  /** Persists changes of `Completeness`. @param isClosing whether this is a clean shutdown. */
  persistCompleteness?(isClosing: boolean): void;
}
