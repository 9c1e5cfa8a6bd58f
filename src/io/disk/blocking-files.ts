// File operations that block the calling thread. All throw the system error.

import {
  accessSync,
  closeSync,
  constants,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { kindOf, StoreError } from './disk-failure.ts';
import { DIRECTORY_MODE } from './file-modes.ts';

/** Unlike `existsSync`, it does not take an I/O error for a missing file. */
export function exists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}

export function syncFile(path: string): void {
  const file = openSync(path, 'r');
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** Fsyncs a directory, which makes its entries durable. */
export function syncDirectory(path: string): void {
  syncFile(path);
}

/** Creates a directory and its missing parents durably, closed to other users. @returns whether it was missing. */
export function makeDirectory(path: string): boolean {
  // The recursive `mkdirSync` reports a read-only file system as `ENOENT`.
  let existing = resolve(path);
  while (!exists(existing)) existing = dirname(existing);
  if (existing !== resolve(path)) accessSync(existing, constants.W_OK);
  const first = mkdirSync(path, { recursive: true, mode: DIRECTORY_MODE });
  if (first === undefined) return false;
  const { length } = resolve(first);
  for (let made = resolve(path); made.length >= length; made = dirname(made)) syncDirectory(dirname(made));
  return true;
}

/** Makes the name of a directory durable, and those of its parents, as far as this user can have made them. */
export function syncParents(path: string): void {
  const { dev } = statSync(path);
  for (let child = resolve(path), parent = dirname(child); parent !== child; child = parent, parent = dirname(child)) {
    if (statSync(parent).dev !== dev || !isWritable(parent)) return;
    syncDirectory(parent);
  }
}

function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.R_OK | constants.W_OK);
    return true;
  } catch (error) {
    if (kindOf(error) === 'read-only') return false;
    throw error;
  }
}

/** Creates or replaces a file atomically and durably. @param beforeRename from its call on, a failure may leave either content. */
export function replaceDurably(path: string, content: string | Uint8Array, beforeRename?: () => void): void {
  writeFileSync(`${path}.unfinished`, content, { flush: true });
  beforeRename?.();
  renameSync(`${path}.unfinished`, path);
  syncDirectory(dirname(path));
}

/** Takes a file out of use, if it exists, and keeps it for inspection. */
export function keepAsDamaged(path: string): void {
  if (exists(path)) renameSync(path, `${path}.damaged`);
}

/** The paths of the files that `keepAsDamaged` has left in a directory. */
export function damagedFilesIn(directory: string): readonly string[] {
  return readdirSync(directory).flatMap(name => (name.endsWith('.damaged') ? join(directory, name) : []));
}

/** The size of a file that a store needs. @throws StoreError if it is missing. */
export function requireFile(path: string): number {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) throw new StoreError('corrupt', `its file ${basename(path)} is missing`);
  return stats.size;
}

/** Fills `target` from a file, and with zeros past its end. No descriptor stays open, so their limit does not matter. */
export function readInto<Target extends Buffer>(target: Target, path: string, position: number): Target {
  const file = openSync(path, 'r');
  try {
    for (let filled = 0; filled < target.length;) {
      const count = readSync(file, target, filled, target.length - filled, position + filled);
      if (count === 0) return target.fill(0, filled);
      filled += count;
    }
    return target;
  } finally {
    closeSync(file);
  }
}
