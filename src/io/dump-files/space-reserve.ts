import { stat } from 'node:fs/promises';
import { diskSpaceOf } from '../disk/disk-space.ts';

/** Enough for the data directory's growth between two writes of a save. */
const MAX_RESERVE_BYTES = 64 << 20;

/**
 * Keeps a save from filling the data directory's disk. That would fail the WAL and stop all writes, again at each retry
 * of a save rule.
 */
export class SpaceReserve {
  readonly #dir: string;
  /** 0 if nothing is reserved. */
  readonly #bytes: number;

  private constructor(dir: string, bytes: number) {
    this.#dir = dir;
    this.#bytes = bytes;
  }

  /** Reserves at most half of the free space, so that saves work on a small volume. @throws the system error. */
  static async of(dir: string, dataDir: string | undefined): Promise<SpaceReserve> {
    const isShared = dataDir !== undefined && (await stat(dir)).dev === (await stat(dataDir)).dev;
    return new SpaceReserve(dir, isShared ? Math.min(MAX_RESERVE_BYTES, (await freeBytesIn(dir)) / 2) : 0);
  }

  /** @throws Error if writing this many bytes would use the reserve. */
  async check(bytes: number): Promise<void> {
    if (this.#bytes === 0 || (await freeBytesIn(this.#dir)) - bytes >= this.#bytes) return;
    const mib = Math.ceil(this.#bytes / (1 << 20));
    throw new Error(`no space left in ${this.#dir}, except for ${mib} MiB that are reserved for the data directory`);
  }
}

async function freeBytesIn(dir: string): Promise<number> {
  return (await diskSpaceOf(dir)).freeBytes;
}
