import type { SavedFile } from '../../commands/ports/saves.ts';
import type { Database } from '../../engine/database.ts';
import type { KeyspaceCopy } from '../../engine-host/keyspace-copy.ts';
import type { FoundDump } from '../../lib/ports/dump-files.ts';
import { sum } from '../../lib/sum.ts';
import type { ChangeCount } from '../../strong/keyspace/snapshot/change-counts.ts';
import { StrongKeyspace } from '../../strong/keyspace/strong-keyspace.ts';
import { FIRST_MAP } from '../../strong/machine/shards/shard-map.ts';
import type { SaveRule } from './save-settings.ts';

/** After a failure, the rules wait this long, as in Redis. */
const RETRY_MS = 5_000;
/** And at least this multiple of the failed attempt's duration, so that retries take little of the node's time. */
const RETRY_FACTOR = 10;

/** With a data directory, the rules pause for this multiple of a save's duration: it saves a tenth of the time at most. */
const PAUSE_FACTOR = 9;

/** Identifies the state of the keyspaces. */
export interface DataVersion {
  /** The changes of keys since the bootstrap. All replicas count alike, and the count survives a restart. */
  readonly changes: number;
  /** The same by keyspace and shard. A count jumps when its shard receives slots, and ends with its shard. */
  readonly byShard: ReadonlyMap<string, number>;
  /** Whether `changes` may have fallen at some time, and so identifies no state. */
  readonly isResharded: boolean;
  /** Whether some counts come from other nodes, and may lack the latest changes. */
  readonly isDelayed: boolean;
  /** The code of the function libraries, whose changes have no count. */
  readonly libraries: readonly Buffer[];
  /** Whether some changes are not counted: a keyspace is not strong, or a shard is out of reach. */
  readonly isPartial: boolean;
}

/** The present version, or with `copies` the one that those have. */
export function versionOf(keyspaces: readonly Database[], copies?: ReadonlyMap<Database, KeyspaceCopy>): DataVersion {
  const strong = keyspaces.filter(each => each instanceof StrongKeyspace);
  const byShard = new Map<string, number>();
  const qualities = new Set<ChangeCount['quality']>();
  for (const keyspace of strong)
    for (const { shard, changes, quality } of keyspace.copies.changes.read()) {
      // A copy leaves out a shard that has no slots yet.
      const counted = copies === undefined ? changes : (copies.get(keyspace)!.changes.get(shard) ?? 0);
      byShard.set(`${keyspace.policy.db}/${shard}`, counted);
      qualities.add(quality);
    }
  return {
    changes: sum(byShard.values()),
    byShard,
    isResharded: strong.some(({ shards }) => shards.map !== FIRST_MAP),
    isDelayed: qualities.has('reported'),
    libraries: strong.flatMap(({ group }) => group.machine.replica.libraries.all().map(({ code }) => code)),
    isPartial: strong.length < keyspaces.length || qualities.has('outdated'),
  };
}

/** How current one of the saved files is, and how the last attempt to write it went. */
export class DumpStatus {
  #saved: DataVersion | undefined;
  readonly #found: FoundDump | undefined;
  #savedWallMs: number;
  #last: { readonly durationMs: number; readonly endedWallMs: number } | undefined;
  #saves = 0;
  #failures = 0;

  constructor(found: FoundDump | undefined, startedWallMs: number) {
    this.#found = found;
    this.#savedWallMs = Math.min(found?.modifiedWallMs ?? startedWallMs, startedWallMs);
  }

  /** The file has this version as of now. */
  isAt(version: DataVersion, wallMs: number): void {
    this.#saved = version;
    this.#savedWallMs = wallMs;
  }

  /**
   * @param version undefined if the attempt has failed.
   * @param keepsTime whether the time of the last save stays as it is.
   */
  attempted(version: DataVersion | undefined, durationMs: number, wallMs: number, keepsTime: boolean): void {
    this.#last = { durationMs, endedWallMs: wallMs };
    this.#failures = version === undefined ? this.#failures + 1 : 0;
    if (version === undefined) return;
    this.#saves++;
    this.isAt(version, keepsTime ? this.#savedWallMs : wallMs);
  }

  /** The number of changes that the file lacks. A file of another cluster, or of Redis, lacks all of them. */
  missingChanges(now: DataVersion, cluster: string | undefined): number {
    const libraries = this.#saved?.libraries ?? [];
    const hasLibraries =
      libraries.length === now.libraries.length &&
      libraries.every((code, i) => code === now.libraries[i] || code.equals(now.libraries[i]!));
    return this.#changedKeys(now, cluster) + Number(!hasLibraries) + Number(now.isPartial);
  }

  #changedKeys(now: DataVersion, cluster: string | undefined): number {
    const saved = this.#saved?.byShard;
    if (saved !== undefined)
      return sum(Array.from(now.byShard, ([shard, changes]) => Math.max(0, changes - (saved.get(shard) ?? 0))));
    const mark = this.#found?.mark;
    const difference = now.changes - (mark !== undefined && mark.cluster === cluster ? mark.changes : 0);
    return now.isResharded ? Math.max(1, Math.abs(difference)) : Math.max(0, difference);
  }

  /** @param isOnlyCopy whether the node has no data directory, so that the rules bound what a crash loses. */
  isDue(rules: readonly SaveRule[], missingChanges: number, wallMs: number, isOnlyCopy: boolean): boolean {
    if (this.#last !== undefined) {
      const { durationMs, endedWallMs } = this.#last;
      const retryMs = this.#failures > 0 ? Math.max(RETRY_MS, RETRY_FACTOR * durationMs) : 0;
      if (Math.abs(wallMs - endedWallMs) < Math.max(retryMs, isOnlyCopy ? 0 : PAUSE_FACTOR * durationMs)) return false;
    }
    // A clock that was set back must not postpone the next save.
    const ageMs = Math.abs(wallMs - this.#savedWallMs);
    return rules.some(({ seconds, changes }) => missingChanges >= changes && ageMs >= Math.max(1, seconds) * 1000);
  }

  describe(): Pick<SavedFile, 'savedWallMs' | 'lastDurationMs' | 'saves' | 'consecutiveFailures'> {
    return {
      savedWallMs: this.#savedWallMs,
      lastDurationMs: this.#last?.durationMs,
      saves: this.#saves,
      consecutiveFailures: this.#failures,
    };
  }
}
