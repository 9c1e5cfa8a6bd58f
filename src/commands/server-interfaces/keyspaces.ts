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
