import type { ScratchFile, ScratchSpace } from '../../lib/ports/scratch-space.ts';

export interface ScratchDrive {
  /** 0 while the drive rejects writes. */
  readonly scratchLimitBytes: number;
  /** Whether a scratch file turns out to be damaged. */
  damagesScratch(): boolean;
}

/** The scratch files of one process. */
export class SimulatedScratch implements ScratchSpace {
  readonly pendingBytes = 0;
  readonly #drive: ScratchDrive;
  readonly #afterRead: (action: () => void) => void;
  #usedBytes = 0;

  /** @param afterRead runs an action in the process, after the time that a read takes. */
  constructor(drive: ScratchDrive, afterRead: (action: () => void) => void) {
    this.#drive = drive;
    this.#afterRead = afterRead;
  }

  get freeBytes(): number {
    return this.#drive.scratchLimitBytes - this.#usedBytes;
  }

  write(parts: readonly Uint8Array[]): ScratchFile {
    const content = Buffer.concat(parts);
    let exists = this.#drive.scratchLimitBytes > 0;
    this.#usedBytes += content.length;
    return {
      read: done =>
        this.#afterRead(() => done(exists && !this.#drive.damagesScratch() ? Buffer.from(content) : undefined)),
      delete: () => {
        exists = false;
        this.#usedBytes -= content.length;
      },
    };
  }
}
