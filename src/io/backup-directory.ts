import { readdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { assert } from '../lib/assert.ts';
import { IDENTIFIER } from '../lib/identifier.ts';
import type { BackupResult, Backups, Disk, KeyRange } from '../lib/ports/disk.ts';

/** What `writeBackup` leaves if the process dies while it sets a replica aside. */
const UNFINISHED = /^\.set-aside-replica-\d+\.unfinished$/;

/**
 * Writes backups of a node's disk to `<backup-dir>/<backup name>/<node name>`, so nodes can share the directory. A
 * client chooses the backup's name, never its path.
 */
export class BackupDirectory implements Backups {
  readonly #disk: Disk;
  readonly #node: string;
  readonly #dataDir: string;
  readonly #path: string;

  /** @param path `backup-dir`; by default a directory beside `data-dir`. */
  constructor(disk: Disk, node: string, dataDir: string, path: string | undefined) {
    this.#disk = disk;
    this.#node = node;
    this.#dataDir = resolve(dataDir);
    this.#path = resolve(path ?? `${resolve(dataDir)}-backups`);
  }

  make(name: string, done: (made: BackupResult) => void): void {
    assert(IDENTIFIER.test(name), 'Cannot make a backup: its name is not an identifier');
    this.#copy(join(this.#path, name, this.#node), done);
  }

  setAside(ranges: readonly KeyRange[], done: (made: BackupResult) => void): void {
    this.#removeUnfinished().then(
      () => this.#copy(join(this.#dataDir, `set-aside-replica-${Date.now()}`), done, ranges),
      (error: Error) => done({ error: `ERR ${error.message}` }),
    );
  }

  /** Their replicas are still in the store. Otherwise each crash would take more of the space that the copy needs. */
  async #removeUnfinished(): Promise<void> {
    for (const name of await readdir(this.#dataDir))
      if (UNFINISHED.test(name)) await rm(join(this.#dataDir, name), { recursive: true });
  }

  #copy(path: string, done: (made: BackupResult) => void, ranges?: readonly KeyRange[]): void {
    this.#disk.backup(
      path,
      failure => done(failure === undefined ? { path } : { error: `ERR ${failure.message}` }),
      ranges,
    );
  }
}
