import type { SavedFile } from '../../commands/server-ports/saves.ts';
import type { Database } from '../../keyspaces/database.ts';
import { StrongKeyspace } from '../../keyspaces/strong/strong-keyspace.ts';
import type { FoundDump } from '../../ports/dump-files.ts';
import type { SaveRule } from './save-settings.ts';

/** After a failure, the rules wait this long, as in Redis. */
const RETRY_MS = 5_000;
/** And at least this multiple of the failed attempt's duration, so that retries take little of the node's time. */
const RETRY_FACTOR = 10;

/** Identifies the state of this node's replicas. */
export interface DataVersion {
  /** The changes of keys since the bootstrap. All replicas count alike, and the count survives a restart. */
  readonly changes: number;
  /** The code of the function libraries, whose changes have no count. */
  readonly libraries: readonly Buffer[];
  /** Whether there are keyspaces that count no changes, because they are not strong. */
  readonly isPartial: boolean;
}

export function versionOf(keyspaces: readonly Database[]): DataVersion {
  const replicas = keyspaces.flatMap(each => (each instanceof StrongKeyspace ? each.group.machine.replica : []));
  return {
    changes: replicas.reduce((sum, { databases }) => sum + databases.shared.version, 0),
    libraries: replicas.flatMap(({ libraries }) => libraries.all().map(({ code }) => code)),
    isPartial: replicas.length < keyspaces.length,
  };
}

/** How current one of the saved files is, and how the last attempt to write it went. */
export class DumpStatus {
  #saved: Pick<DataVersion, 'changes' | 'libraries'> | undefined;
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
    const mark = this.#found?.mark;
    const isOwn = mark !== undefined && mark.cluster === cluster;
    const { changes, libraries } = this.#saved ?? { changes: isOwn ? mark.changes : 0, libraries: [] };
    const hasLibraries =
      libraries.length === now.libraries.length &&
      libraries.every((code, i) => code === now.libraries[i] || code.equals(now.libraries[i]!));
    return Math.max(0, now.changes - changes) + Number(!hasLibraries) + Number(now.isPartial);
  }

  isDue(rules: readonly SaveRule[], missingChanges: number, wallMs: number): boolean {
    const failed = this.#failures > 0 ? this.#last : undefined;
    if (failed && Math.abs(wallMs - failed.endedWallMs) < Math.max(RETRY_MS, RETRY_FACTOR * failed.durationMs))
      return false;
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
