import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CANNOT_START_FROM_BACKUP, type DiskFailure, type ReadProgress } from '../../lib/ports/disk.ts';
import { readBackupMarker } from '../disk/backup-files.ts';
import { makeDirectory, syncDirectory } from '../disk/blocking-files.ts';
import { FileDisk } from '../disk/file-disk.ts';
import { whyDataDirIsUnsupported } from './platform.ts';

/** The data directory cannot be used. The message tells the operator what to do. */
export class DataDirError extends Error {
  override readonly name: string = 'DataDirError';
}

/** The store is too damaged to open, and is unchanged. */
export class CorruptStoreError extends DataDirError {
  override readonly name = 'CorruptStoreError';
}

const LOCK_TIMEOUT_MS = 3_000;
const LOCK_RETRY_MS = 100;

/**
 * A node's data directory. The store is a subdirectory, because the data directory may be a mounted volume, which
 * cannot be renamed.
 *
 *     store               the node's data
 *     graphs              a cache of the graphs of vector indexes
 *     member              an empty file: the node has belonged to a cluster, even if the store no longer says so
 *     set-aside-<time>    a store that the node could not use, kept for inspection
 */
export class DataDir {
  readonly path: string;
  readonly graphsPath: string;
  readonly #store: string;
  /** Resolves with the store that was opened last. Rejects with a DataDirError. */
  disk: Promise<FileDisk>;
  /** How far the store's tables have been checked or migrated, which takes most of the time to open it. */
  checked: ReadProgress = { readBytes: 0, totalBytes: 0 };

  /** Starts opening the store in a worker thread, without blocking the caller. */
  constructor(path: string) {
    this.path = path;
    this.graphsPath = join(path, 'graphs');
    this.#store = join(path, 'store');
    this.disk = this.#explainErrors(async () => {
      this.#prepare();
      return this.#open(this.#store);
    });
    // Callers that await `disk` get the error; this only prevents an unhandled rejection.
    this.disk.catch(() => {});
  }

  /** Whether the node has belonged to a cluster. Its store must then not be mistaken for that of a new node. */
  get isMember(): boolean {
    return existsSync(join(this.path, 'member'));
  }

  /** @throws DataDirError */
  setMember(isMember: boolean): Promise<void> {
    return this.#explainErrors(async () => {
      if (isMember === this.isMember) return;
      if (isMember) writeFileSync(join(this.path, 'member'), '');
      else rmSync(join(this.path, 'member'));
      syncDirectory(this.path);
    });
  }

  /**
   * Sets the closed store aside, and puts a new one in its place.
   *
   * @param fill writes to the new store first. After a crash, that may still have what an earlier call has written.
   * @returns where the old store is now.
   * @throws DataDirError
   */
  replaceStore(fill?: (disk: FileDisk) => void): Promise<string> {
    return this.#explainErrors(async () => {
      const [next, aside] = [`${this.#store}.new`, join(this.path, `set-aside-${Date.now()}`)];
      if (fill !== undefined) {
        const disk = await this.#open(next);
        fill(disk);
        const failure = await new Promise<DiskFailure | undefined>(resolve => disk.close(resolve));
        if (failure !== undefined) throw this.#refusal(failure);
      }
      await rename(this.#store, aside);
      if (fill !== undefined) await rename(next, this.#store);
      syncDirectory(this.path);
      return aside;
    });
  }

  /** Opens the store again after `replaceStore`. @throws DataDirError */
  reopen(): Promise<FileDisk> {
    this.disk = this.#explainErrors(() => this.#open(this.#store));
    return this.disk;
  }

  /** Creates the directory if it is missing. Rejects a backup, and a directory that is itself a store. */
  #prepare(): void {
    const { path } = this;
    const unsupported = whyDataDirIsUnsupported(path);
    if (unsupported !== undefined) throw new DataDirError(unsupported);
    if (readBackupMarker(path) !== undefined) throw new DataDirError(`${path}: ${CANNOT_START_FROM_BACKUP}`);
    if (existsSync(join(path, 'CURRENT')))
      throw new DataDirError(`${path}: it is itself a store: move its contents to ${this.#store}`);
    makeDirectory(path);
  }

  async #open(store: string): Promise<FileDisk> {
    const opened = await this.#openUnlocked(store);
    if (opened instanceof FileDisk) return opened;
    throw opened.kind === 'corrupt' ? new CorruptStoreError(opened.message) : this.#refusal(opened);
  }

  /**
   * Waits up to 3 s for another process to release the store: the node's previous process while it shuts down, or one
   * started concurrently that will exit because its port is taken.
   */
  async #openUnlocked(store: string): Promise<FileDisk | DiskFailure> {
    let lockedSinceMs: number | undefined;
    for (;;) {
      const opened = await FileDisk.open(store, progress => {
        this.checked = progress;
      });
      if (opened instanceof FileDisk || opened.kind !== 'locked') return opened;
      lockedSinceMs ??= performance.now();
      if (performance.now() - lockedSinceMs > LOCK_TIMEOUT_MS) return opened;
      await sleep(LOCK_RETRY_MS);
    }
  }

  #refusal({ kind, message }: DiskFailure): DataDirError {
    const advice = {
      locked: 'another process uses it: stop that process, or choose another data-dir',
      'newer-schema': 'it was written by a later version of coterie: start that version',
      full: 'its disk is full: free some space',
      'read-only': 'it cannot be written: correct its permissions, or choose another data-dir',
      io: message,
      corrupt: message,
    };
    return new DataDirError(`the data-dir ${this.path} cannot be opened: ${advice[kind]}`);
  }

  /** Turns an error of the operating system into a DataDirError. */
  async #explainErrors<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (error) {
      if (!isSystemError(error)) throw error;
      throw new DataDirError(`the data-dir ${this.path} cannot be used: ${error.message}`);
    }
  }
}

function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && 'syscall' in error;
}
