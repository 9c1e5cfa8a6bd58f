import { join, resolve } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { IDENTIFIER } from '../../lib/identifier.ts';
import type { BackupResult, Backups, Disk, KeyRange } from '../../ports/disk.ts';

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
    this.#copy(join(this.#dataDir, `set-aside-replica-${Date.now()}`), done, ranges);
  }

  #copy(path: string, done: (made: BackupResult) => void, ranges?: readonly KeyRange[]): void {
    this.#disk.backup(
      path,
      failure => done(failure === undefined ? { path } : { error: `ERR ${failure.message}` }),
      ranges,
    );
  }
}
