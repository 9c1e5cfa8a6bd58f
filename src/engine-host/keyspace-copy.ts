import type { SavedFeed } from '../protocol/rdb/change-feeds.ts';
import type { KeyOutput } from '../protocol/rdb/file-output.ts';
import type { SavedIndex } from '../protocol/rdb/search-indexes.ts';
import type { SlotRange } from '../protocol/redis/slots.ts';

/** Why a copy of a keyspace cannot be completed. */
export class CopyError extends Error {
  override readonly name = 'CopyError';
}

/** The message of a `CopyError` that a new copy would not get. It also crosses the bus. */
export const FLUSHED = 'a database was flushed meanwhile, and its old keys do not fit into working memory: try again';

/** Asks the caller to resume only after `wake`. */
export const WAITING: unique symbol = Symbol('waiting');

/** Yields undefined after each time slice. */
export type CopySteps = Iterable<undefined | typeof WAITING>;

export interface CopyFilter {
  /** Its keys are the numbers of the wanted databases. */
  readonly databases: ReadonlyMap<number, unknown>;
  /** False to copy hash fields without their expiry. */
  readonly hasFieldExpiry: boolean;
  /** By default all. */
  readonly slots?: readonly SlotRange[] | undefined;
}

/** The content of a strong keyspace, each shard at one point in time, for an RDB file. */
export interface KeyspaceCopy {
  /** The code of each function library, by name. */
  readonly libraries: ReadonlyMap<string, Buffer>;
  readonly indexes: readonly SavedIndex[];
  readonly feeds: readonly SavedFeed[];
  /** The databases that have keys, once for each shard. */
  readonly databases: readonly { readonly db: number; readonly hasFieldExpiry: boolean }[];
  /** The count of changes that it includes, by shard. */
  readonly changes: ReadonlyMap<number, number>;
  /** Whether `FLUSHALL` has emptied a replica on this node since. */
  readonly isFlushed: boolean;
  /** Can be run once. @throws CopyError */
  writeKeys(filter: CopyFilter, output: KeyOutput, wake: () => void): CopySteps;
  /** Stops copying on write. Call this in any case. */
  end(): void;
}
