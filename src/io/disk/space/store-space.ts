import { statfsSync } from 'node:fs';
import type { DiskSpace } from '../../../node/options/vitals.ts';
import { isOutOfSpace } from '../disk-failure.ts';
import { spaceIn } from '../disk-space.ts';
import { deleteUnusableSegments, PREALLOCATED_BYTES, preallocateSegments } from './preallocated-segments.ts';
import {
  deleteIncompletePieces,
  growReserve,
  PIECE_BYTES,
  releaseInodes,
  releaseReserve,
  reservedBytesOf,
  reserveInodes,
} from './reserve.ts';

/** The reserve is for the WAL of some deletions, their checkpoint, and the sweep of a table. */
const RESERVE_BYTES = 8 << 20;
const RESERVE_TABLES = 4;
const MIN_RESERVE_BYTES = 2 << 20;
const MAX_RESERVE_SHARE = 1 / 8;
/** Only deletions that have waited in vain may take this part of the reserve, because the sweep of a table needs it. */
export const LAST_RESERVE_SHARE = 1 / 4;
/** One for deletions, and one for a restart. */
const MIN_PREALLOCATED = 2;
/** For writes that are admitted and not yet logged. */
const MARGIN_BYTES = 32 << 20;
const MAX_MARGIN_SHARE = 1 / 16;
/** Left free for manifests and other small files, and for the WAL's next records. */
export const SLACK_BYTES = 512 << 10;
/** Left free for a new manifest, beside the table that it names. */
const SLACK_INODES = 1;
/** For a segment, a table and a manifest. */
const NEEDED_INODES = 3;

/** What the size of the reserve depends on. */
export interface StoreSizes {
  /** The tables and the WAL. */
  readonly bytes: number;
  /** `LsmTree.tableBytes`. */
  readonly tableBytes: number;
  readonly largestEntryBytes: number;
}

/** A measurement of a store's volume. */
export interface SpaceReport {
  /** What is free, or in the reserve. Infinite if the file system does not say. */
  readonly availableBytes: number;
  /** The tables and the WAL, with their garbage. */
  readonly storeBytes: number;
  /** The size that the reserve should have. */
  readonly reserveBytes: number;
  /** What growth must leave besides: for writes in flight, or to log the largest value again with an expiry. */
  readonly marginBytes: number;
  readonly largestEntryBytes: number;
}

/** As `SpaceAccount.spareBytes`. The second margin makes other files give way before writes are refused. */
export function spareBytesOf({ availableBytes, reserveBytes, marginBytes }: SpaceReport): number {
  return availableBytes - reserveBytes - 2 * marginBytes;
}

/** As `SpaceReport.availableBytes`, for either thread. Infinite after an error. */
export function availableBytesOf(store: string): number {
  try {
    return volumeOf(store).freeBytes + reservedBytesOf(store);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/**
 * Free inodes limit the free space, at the rate of the reserve: one for each piece. Tables and segments are larger than
 * that. So a store that runs out of inodes is full, and releases pieces as it does for blocks.
 */
function volumeOf(store: string): DiskSpace {
  const stats = statfsSync(store);
  const { totalBytes, freeBytes } = spaceIn(stats);
  if (totalBytes === 0) return { totalBytes: Number.POSITIVE_INFINITY, freeBytes: Number.POSITIVE_INFINITY };
  // A file system without a fixed number of inodes reports 0.
  const byInodes = stats.files > 0 ? Math.max(0, stats.ffree - SLACK_INODES) * PIECE_BYTES : freeBytes;
  return { totalBytes, freeBytes: Math.min(freeBytes, byInodes) };
}

/** Measures a store's volume and keeps its reserve, in the disk thread. The methods throw the system error. */
export class StoreSpace {
  /** What `makeFree` last promised. The reserve does not take it back until this is reset. */
  promisedBytes = 0;
  readonly #path: string;
  /** Whether the reserve could not grow although the volume has space, as under a quota. */
  #isOverQuota = false;

  constructor(path: string) {
    this.#path = path;
    deleteIncompletePieces(path);
    deleteUnusableSegments(path);
  }

  get freeBytes(): number {
    return this.#volume().freeBytes;
  }

  /** The sweep of a table must fit into `LAST_RESERVE_SHARE`. */
  get maxTableBytes(): number {
    return (MAX_RESERVE_SHARE * this.#volume().totalBytes) / 8;
  }

  /** Whether the store may write this much, if necessary by releasing the reserve. */
  makeFree(bytes: number): boolean {
    releaseInodes(this.#path, -this.#surplusInodes);
    const lacking = bytes + SLACK_BYTES - this.freeBytes;
    if (lacking > 0 && lacking > reservedBytesOf(this.#path)) return false;
    if (lacking > 0) releaseReserve(this.#path, lacking);
    this.promisedBytes = Math.max(this.promisedBytes, bytes);
    return true;
  }

  /** Call this when a write of this size has failed for lack of space. */
  refused(bytes: number): void {
    releaseReserve(this.#path, bytes + SLACK_BYTES);
  }

  measure({ bytes, tableBytes, largestEntryBytes }: StoreSizes): SpaceReport {
    const { totalBytes, freeBytes } = this.#volume();
    const wanted = Math.min(RESERVE_BYTES + RESERVE_TABLES * tableBytes, MIN_RESERVE_BYTES + 2 * bytes);
    return {
      availableBytes: freeBytes + reservedBytesOf(this.#path),
      storeBytes: bytes,
      reserveBytes: Math.min(wanted, MAX_RESERVE_SHARE * totalBytes),
      marginBytes: Math.max(Math.min(MARGIN_BYTES, MAX_MARGIN_SHARE * totalBytes), largestEntryBytes),
      largestEntryBytes,
    };
  }

  /** Brings the reserve to about this size, and then adds preallocated segments, as far as there is space. */
  keepReserve(bytes: number): void {
    const held = reservedBytesOf(this.#path);
    if (held > 2 * bytes) releaseReserve(this.#path, held - bytes - PIECE_BYTES);
    const unusedBytes = (): number => this.freeBytes - this.promisedBytes - 2 * SLACK_BYTES;
    const segments = Math.max(MIN_PREALLOCATED, Math.floor(bytes / (2 * PREALLOCATED_BYTES)));
    this.#isOverQuota = false;
    try {
      // With so little space, as in a directory that 0.7.0 has left full, only these admit deletions.
      if (held + unusedBytes() < LAST_RESERVE_SHARE * bytes)
        preallocateSegments(this.#path, MIN_PREALLOCATED, unusedBytes());
      growReserve(this.#path, Math.min(bytes - held, unusedBytes()));
      preallocateSegments(this.#path, segments, unusedBytes());
      reserveInodes(this.#path, this.#surplusInodes);
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      this.#isOverQuota = true;
    }
  }

  /** The free inodes beyond those that the store needs; negative if it lacks some. */
  get #surplusInodes(): number {
    const { files, ffree } = statfsSync(this.#path);
    return files > 0 ? ffree - NEEDED_INODES : 0;
  }

  #volume(): DiskSpace {
    const volume = volumeOf(this.#path);
    return this.#isOverQuota ? { ...volume, freeBytes: 0 } : volume;
  }
}
