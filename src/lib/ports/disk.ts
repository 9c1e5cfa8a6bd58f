import type { Histogram } from '../histogram.ts';
import type { ScratchSpace } from './scratch-space.ts';
import type { SpaceAccount } from './space-account.ts';

/**
 * Why a disk operation failed, classified by what the node can do about it.
 *
 * - `full`, `read-only`: may be transient. Flushes fail until `retry` succeeds.
 * - `io`: anything may have been lost. The node may continue only with a reopened disk.
 * - `locked`: another process uses the directory. Only on opening.
 * - `newer-schema`: a later version of Coterie has written the data. Only on opening.
 * - `corrupt`: damaged beyond a single entry. Only on opening and reading.
 */
export type DiskFailureKind = 'full' | 'read-only' | 'io' | 'locked' | 'newer-schema' | 'corrupt';

export interface DiskFailure {
  readonly kind: DiskFailureKind;
  /** A sentence for the log and the operator, with the system's own message. */
  readonly message: string;
}

/** Always called asynchronously, after the call that it was passed to has returned. */
export type DiskDone = (failure: DiskFailure | undefined) => void;

/**
 * An entry that a scan has found. The key is `bytes[keyAt, valueAt)` and the value `bytes[valueAt, end)`.
 *
 * The object and its memory are reused for the next entry, so that reading a million entries does not allocate a
 * million objects: valid only until the reader returns.
 */
export interface DiskEntry {
  readonly bytes: Buffer;
  /** A reader may advance it, to strip a prefix from the key. */
  keyAt: number;
  readonly valueAt: number;
  readonly end: number;
  /** A view of `bytes`. */
  readonly key: Buffer;
  /** A view of `bytes`. */
  readonly value: Buffer;
}

/** Receives the entries of a `scan` in key order, a few hundred per event-loop iteration. */
export interface DiskReader {
  entry(found: DiskEntry): void;
  /**
   * Reports a corrupt entry. Its value is withheld, and `key` may be corrupt too; `key` is valid only until this
   * returns. The entry stays until it is overwritten or deleted.
   */
  damaged(key: Uint8Array): void;
  /** The last call of a scan. After a failure, nothing is known about the keys after the last one reported. */
  end(failure: DiskFailure | undefined): void;
}

/** How much of a store has been read. */
export interface ReadProgress {
  readonly readBytes: number;
  readonly totalBytes: number;
}

/** The keys in [`from`, `to`). */
export type KeyRange = readonly [from: Uint8Array, to: Uint8Array];

/** Keys that begin with this byte are reserved for the disk itself. */
export const RESERVED_FIRST_BYTE = 0;

/**
 * An ordered map from keys to values that survives a power failure up to the last flush. Keys are compared byte by
 * byte; a prefix sorts first. They are not empty and do not begin with `RESERVED_FIRST_BYTE`.
 *
 * **Atomicity.** Changes accumulate in the open batch, and a flush makes it durable as a whole. After a crash the disk
 * has the first n batches completely, and nothing of any later one. All flushes that had called back are among them,
 * and at most one more.
 *
 * **Group commit.** One flush is in progress at a time. Calls of `flush` meanwhile share the next one.
 *
 * **Failures.** If a flush fails, the changes that are not durable are kept in order, and every flush fails in the same
 * way until `retry` has made them durable. So a node may keep its changes in memory, acknowledge nothing, and retry
 * later.
 *
 * No method returns a promise. `put` and `delete` only copy bytes, because a node calls them for every write.
 */
export interface Disk {
  /** Why flushes currently fail; undefined if they do not. */
  readonly failure: DiskFailure | undefined;
  /**
   * Bytes of keys and values that are not durable yet, in the open batch and in the one being flushed. The node must
   * limit them.
   */
  readonly pendingBytes: number;
  /**
   * `pendingBytes`, plus the bytes that are in the WAL and overdue for a checkpoint, of which large values count only a
   * part. If this keeps growing, the disk is slower than its writers.
   */
  readonly backlogBytes: number;
  /** Changes that are not durable yet. */
  readonly pendingChanges: number;
  /** The number of changes since the disk was opened. */
  readonly changeCount: number;
  /**
   * Identifies the batch that the next flush makes durable. Callers that see the same number can share one call of
   * `flush`.
   */
  readonly openBatch: number;
  /**
   * A message if the disk found on opening that unknown durable entries are missing: any entry may then be stale.
   * Reported at each opening until a batch has been flushed, which must record the node's reaction to the loss.
   */
  readonly lost: string | undefined;
  /**
   * A message if the previous process's last batch is missing because the tail of the WAL is torn. Earlier batches are
   * intact. Usually the batch was never acknowledged, because the power failed or the process was killed. But a flipped
   * bit in an acknowledged batch looks the same. Reported repeatedly, like `lost`.
   */
  readonly torn: string | undefined;
  /** Whether this directory was created by `backup`. */
  readonly isCopy: boolean;
  /**
   * A message if the disk has found since it was opened that durable entries are damaged or missing. Flushes go on, but
   * scans and backups fail, and the next opening reports `lost`, unless the node writes its data again and calls
   * `endRewrite`.
   */
  readonly damage: string | undefined;
  /** The latency of each successful `flush`, including the wait for the previous one. */
  readonly flushTimes: Histogram;
  readonly space: SpaceAccount;
  readonly scratch: ScratchSpace;
  /** What scans have delivered, of the store's size at opening. An estimate: that includes overwritten entries. */
  readonly loadProgress?: ReadProgress | undefined;

  /**
   * Adds a change to the open batch. Key and value are copied before the call returns.
   *
   * @param tail the end of a large value. It may be kept by reference, and must never change again.
   */
  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void;
  delete(key: Uint8Array): void;
  /**
   * Deletes every key in [`from`, `to`), including those in the open batch. A large range takes no longer than a small
   * one: its space is reclaimed in the background.
   */
  deleteRange(from: Uint8Array, to: Uint8Array): void;
  /** Creates a buffer for changes that must join one batch together, but take several iterations to make. */
  stage(): StagedChanges;
  /**
   * Calls back when everything put before is durable, or with the failure.
   *
   * @param isAwaited whether clients wait for the flush. A fast disk may then block the main thread, which is quicker
   * than a worker thread.
   */
  flush(done: DiskDone, isAwaited?: boolean): void;
  /**
   * After a failure, tries again to make everything put before durable. Without a
   * failure it is the same as `flush`.
   */
  retry(done: DiskDone): void;

  /** Reads every key in [`from`, `to`) from a snapshot of what is durable at the time of the call. */
  scan(from: Uint8Array, to: Uint8Array, reader: DiskReader): void;
  /**
   * Copies what is durable at the time of the call to a new store at `to`, which must not exist. Writes continue
   * meanwhile. A failed copy is removed.
   *
   * @param ranges the keys to copy; by default all. They must not overlap.
   */
  backup(to: string, done: DiskDone, ranges?: readonly KeyRange[]): void;
  /**
   * Repairs `damage`. Call this when every live key of the ranges has been put again since `damage` was last set to a new
   * value, and that is durable. It atomically drops their older entries. It fails if more damage has been found since.
   */
  endRewrite(ranges: readonly KeyRange[], done: DiskDone): void;
  /** Flushes and releases the lock, even if the flush fails. No method may be called afterwards. */
  close(done: DiskDone): void;
}

/** Changes that are not in any batch yet. They are discarded by dropping this object. */
export interface StagedChanges extends Pick<Disk, 'put' | 'delete' | 'deleteRange'> {
  /** Moves the changes so far to the end of the open batch, without work for each of them. */
  commit(): void;
}

/** What the owner of some tables needs. */
export type TableDisk = Pick<
  Disk,
  | 'pendingBytes'
  | 'backlogBytes'
  | 'lost'
  | 'space'
  | 'scratch'
  | 'put'
  | 'delete'
  | 'deleteRange'
  | 'stage'
  | 'flush'
  | 'scan'
>;

/**
 * A node must not start from a backup: the other nodes may since have garbage collected tombstones that it confirmed,
 * and the deleted keys would be resurrected.
 */
export const CANNOT_START_FROM_BACKUP =
  'it is a backup: a node cannot start from one. Start the node with an empty data-dir, which the other nodes fill; if there are none, run coterie restore --from this directory';

/** Where the backup is, or an error for the client. */
export type BackupResult = { readonly path: string } | { readonly error: string };

/** Stores the backups of a node's disk. */
export interface Backups {
  /**
   * Copies what is durable at the time of the call to a new backup with this name. `done` is called once,
   * asynchronously.
   */
  make(name: string, done: (made: BackupResult) => void): void;
  /** Like `make`, for keys that are about to be deleted. The copy stays in the data directory. */
  setAside(ranges: readonly KeyRange[], done: (made: BackupResult) => void): void;
}
