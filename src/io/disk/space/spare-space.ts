import { statfsSync, statSync } from 'node:fs';
import { StoreError } from '../disk-failure.ts';
import { spaceIn } from '../disk-space.ts';

/** Other threads write and delete while the free space is being compared. */
const TOLERANCE_BYTES = 4 << 20;

/**
 * Keeps one job, such as a save, a backup or a step of the archive, from taking the space that the store needs. In a
 * directory that shares its free space with the store, the job may write `SpaceAccount.spareBytes`.
 */
export class SpareSpace {
  readonly #directory: string;
  readonly #store: string;
  readonly #spareBytes: () => number;
  /** The account may not have measured the job's own files yet, so they are counted here. */
  #leftBytes: number;
  #isShared: boolean | undefined;

  constructor(directory: string, store: string, spareBytes: () => number) {
    this.#directory = directory;
    this.#store = store;
    this.#spareBytes = spareBytes;
    this.#leftBytes = spareBytes();
  }

  /** @throws the system error. */
  get isShared(): boolean {
    this.#isShared ??= sharesFreeSpace(this.#directory, this.#store);
    return this.#isShared;
  }

  /** Call this before each write. @throws StoreError if the store needs the space, or the system error. */
  take(bytes: number): void {
    const fits = bytes <= Math.min(this.#leftBytes, this.#spareBytes());
    if (!fits && this.isShared)
      throw new StoreError('full', `no space left in ${this.#directory}: the rest is reserved for the data directory`);
    this.#leftBytes -= bytes;
  }
}

/**
 * Subvolumes of btrfs, datasets of ZFS and overlays have device numbers of their own, but report the free space of their
 * pool. Two volumes that agree by coincidence count as one until either has changed.
 */
function sharesFreeSpace(directory: string, store: string): boolean {
  if (statSync(directory).dev === statSync(store).dev) return true;
  const freeIn = (path: string): number => spaceIn(statfsSync(path)).freeBytes;
  const [before, free, after] = [freeIn(store), freeIn(directory), freeIn(store)];
  return free >= Math.min(before, after) - TOLERANCE_BYTES && free <= Math.max(before, after) + TOLERANCE_BYTES;
}
