import { accessSync, constants, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { exists } from './blocking-files.ts';
import { StoreError } from './disk-failure.ts';

const SQLITE_BUSY = 5;

export interface StoreLock {
  close(): void;
}

/**
 * Locks a store against other threads and processes, until `close` or the end of the process.
 *
 * Node.js has no file locks, except in its SQLite: an exclusive transaction holds an `fcntl` lock. That also conflicts
 * with the one that LevelDB takes on the same file in earlier releases. The file stays empty.
 *
 * @throws StoreError, or the system error.
 */
export function lockStore(directory: string): StoreLock {
  const path = join(directory, 'LOCK');
  // SQLite's errors lack the cause. An existing file is not opened, because closing it would release this process's lock.
  if (exists(path)) accessSync(path, constants.W_OK);
  else writeFileSync(path, '');
  const database = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(path);
  try {
    database.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE');
    return database;
  } catch (error) {
    database.close();
    const isBusy = (error as { errcode?: number }).errcode === SQLITE_BUSY;
    throw isBusy ? new StoreError('locked', 'another process has it open') : error;
  }
}
