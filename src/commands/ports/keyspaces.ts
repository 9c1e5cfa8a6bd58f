import type { SlotRange } from '../../protocol/redis/slots.ts';
import type { KeyPage, ScanPosition } from '../../storage/operations/key-page.ts';

export interface ServerKeyspace {
  /** The numbers of its first and last database. */
  readonly db: number;
  readonly lastDb: number;
  readonly name: string;
  readonly policy: string;
  /** N on the current ring. `read` and `write` are R and W as configured, `readNeed` and `writeNeed` as numbers. */
  readonly replicas: number;
  /** Only for a strong keyspace that has several. */
  readonly shards?: number;
  readonly read: string;
  readonly write: string;
  readonly readNeed: number;
  readonly writeNeed: number;
  readonly sloppy: boolean;
  readonly readRepair: string;
  readonly coordinator: string;
  readonly durability: string;
  readonly keys: number;
  readonly tombstones: number;
  readonly tombstoneBytes: number;
  readonly expiring: number;
  readonly usedBytes: number;
  readonly reservedBytes: number;
  /** `Slab.filledPages` of its fullest slab. */
  readonly filledPages: number;
  readonly maxMemoryBytes: number;
  readonly evictionPolicy: string;
  /** The TTL of keys that are written without one; 0 for none. */
  readonly ttlMs: number;
  /** The keys evicted since this process started. */
  readonly evictedKeys: number;
  /** Slots that this node owns but has not rebuilt yet. */
  readonly rebuildingSlots: number;
  /** Of a strong keyspace: the databases in which this node has keys. */
  readonly databases?: readonly DatabaseSize[];
  /** Counts from this node's replica of a strong keyspace. */
  readonly lua?: { readonly scripts: number; readonly functions: number; readonly libraries: number };
}

export interface DatabaseSize {
  readonly db: number;
  readonly keys: number;
  readonly expiring: number;
}

/** Operations on whole keyspaces and databases. In a strong keyspace, `slots` confines one to these. */
export interface KeyspacesPort {
  keyspaces(): readonly ServerKeyspace[];
  /** The databases of a strong keyspace in which this node stores keys of these slots. */
  sizesIn(db: number, slots: readonly SlotRange[]): readonly DatabaseSize[];
  keysInSlot(db: number, slot: number): number;
  /**
   * Lists about `limit` live keys from a scan position (`storage/operations/key-page.ts`). Calls `done` once, possibly
   * later.
   */
  listKeys(
    db: number,
    from: ScanPosition,
    limit: number,
    done: (page: KeyPage | { unavailable: string }) => void,
    type?: string,
  ): void;
  /** Counts the distinct keys of a database. Calls `done` once, possibly later. */
  countKeys(
    db: number,
    done: (result: { count: number } | { unavailable: string }) => void,
    slots?: readonly SlotRange[],
  ): void;
  /** Like `countKeys`, for all databases of the keyspace. */
  countKeyspace(db: number, done: (result: { count: number } | { unavailable: string }) => void): void;
  /** Deletes all keys of a database. Calls `done` once, possibly later, with an error reply on failure. */
  flush(db: number, done: (error: string | undefined) => void, slots?: readonly SlotRange[]): void;
  /** Like `flush`, for all databases of the keyspace. */
  flushKeyspace(db: number, done: (error: string | undefined) => void, slots?: readonly SlotRange[]): void;
}

export const SCRIPT_KINDS = ['script', 'function'] as const;

/** Whether `EVAL` or `FCALL` has started a script. */
export type ScriptKind = (typeof SCRIPT_KINDS)[number];

/** What a kill may stop: a script of one kind that has not written, or any script. */
export type KillTarget = ScriptKind | 'any';

export const NOT_BUSY = 'NOTBUSY No scripts in execution right now.';

/** `busy-reply-threshold`. */
export interface LongScripts {
  /** After this long a script can be killed. */
  busyAfterMs: number;
  /** Whether other commands then get `BUSY`. Unless the threshold has been set, they wait. */
  refusesCommands: boolean;
}

/** Redis's error for other commands while a script exceeds `busy-reply-threshold`. */
export function busyError(kind: ScriptKind): string {
  return `BUSY Redis is busy running a script. You can only call ${kind.toUpperCase()} KILL or SHUTDOWN NOSAVE.`;
}

/** Called once: without an error if a script has been killed. */
export type KillDone = (error: string | undefined) => void;

/** One callback for several kills. It succeeds if any does, and reports `NOTBUSY` only if all do. */
export function joinKills(count: number, done: KillDone): KillDone {
  const errors: (string | undefined)[] = [];
  if (count === 0) done(NOT_BUSY);
  return error => {
    if (errors.push(error) < count) return;
    done(errors.includes(undefined) ? undefined : (errors.find(each => each !== NOT_BUSY) ?? NOT_BUSY));
  };
}

/** Long scripts in strong keyspaces. */
export interface ScriptsPort {
  readonly longScripts: LongScripts;
  /** Kills the long scripts in all shards of the keyspace. */
  killScripts(db: number, target: KillTarget, done: KillDone): void;
}
