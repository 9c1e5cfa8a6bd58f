import { DISK_COPIES } from '../../../lib/copy-factors.ts';
import type { SpaceAccount } from '../../../lib/ports/space-account.ts';

/**
 * How the keys on disk relate to those in memory.
 *
 *     saved     they are equal, or will be with the next flush
 *     delayed   the changes do not fit until the disk has reclaimed space; new writes wait
 *     owed      they do not fit; the node is full, and takes only deletions, until those have made them fit
 *     saving    they fit again, and are being written
 */
export type SaveState = 'saved' | 'delayed' | 'owed' | 'saving';

/** The reserve, or a preallocated segment of the WAL, takes this much. */
export const SMALL_BYTES = 512 << 10;
/** A disk that takes other writes never stops reclaiming. This is 7 s, after which requests would time out. */
const MAX_DELAY_TICKS = 140;

/**
 * Keeps the changes of applied entries from a disk that cannot take them. The disk would fail every later flush too, even
 * that of a deletion. The entries are durable in the log, so their changes can stay in memory, and a restart makes them
 * again.
 *
 * `DiskQuota` refuses nearly all such entries. But a follower may have less space than the majority, another program may
 * take some, and the keyspace's own commands cannot be refused.
 */
export class SaveGate {
  state: SaveState = 'saved';
  /** The size of the changes that are held back. */
  unsavedBytes = 0;
  /** The last entry that the keys on disk include, and their `SharedState.bytes`. */
  savedIndex = 0;
  savedBytes = 0;
  readonly #disk: { readonly space: SpaceAccount };
  #delayTicks = 0;
  #earmarkedBytes = 0;

  constructor(disk: { readonly space: SpaceAccount }) {
    this.#disk = disk;
  }

  get isClosed(): boolean {
    return this.state === 'delayed' || this.state === 'owed';
  }

  /** Decides on all changes since the last save. */
  admit(bytes: number): void {
    const { space } = this.#disk;
    // One copy has to fit: a checkpoint frees the WAL as it goes, and a sweep what the changes replace.
    const clientBytes = bytes / DISK_COPIES;
    if (bytes <= SMALL_BYTES || space.fits(clientBytes, true)) {
      if (this.isClosed) this.state = 'saving';
      return;
    }
    const mayFitSoon = this.state !== 'owed' && space.isReclaiming && this.#delayTicks < MAX_DELAY_TICKS;
    this.state = mayFitSoon ? 'delayed' : 'owed';
    this.unsavedBytes = bytes;
    if (!mayFitSoon) space.owe(clientBytes);
  }

  /** Call this at each tick while the gate is closed. */
  tick(): void {
    this.#delayTicks++;
  }

  /** Keeps other writes from the space of the changes that later time slices will write. */
  earmark(bytes: number): void {
    if (bytes !== this.#earmarkedBytes) this.#disk.space.earmark(bytes - this.#earmarkedBytes);
    this.#earmarkedBytes = bytes;
  }

  /** Call this when the keys after this entry are on disk, or in its open batch. */
  saved(index: number, bytes: number): void {
    this.savedIndex = index;
    this.savedBytes = bytes;
    this.reset();
  }

  /** Forgets the unsaved changes. */
  reset(): void {
    if (this.#earmarkedBytes > 0) this.earmark(0);
    this.state = 'saved';
    this.unsavedBytes = this.#delayTicks = 0;
  }
}
