/**
 * Files of zeros that the WAL renames to segments, and overwrites in place. Unlike a piece of the reserve, their space
 * is never free, so a program that keeps filling the volume cannot take it. The disk thread makes them, and the main
 * thread takes them. The functions throw the system error.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { exists } from '../blocking-files.ts';

export const PREALLOCATED_BYTES = 1 << 20;
const NAMES = Array.from({ length: 8 }, (_, i) => `preallocated-${i + 1}`);
const UNFINISHED = 'preallocated.unfinished';

export function preallocatedSegmentsIn(store: string): readonly string[] {
  return NAMES.map(name => join(store, name)).filter(exists);
}

/** Brings their number up to `count`, as far as that takes at most `maxBytes`. */
export function preallocateSegments(store: string, count: number, maxBytes: number): void {
  const missing = NAMES.filter(name => !exists(join(store, name)));
  const added = Math.min(count - (NAMES.length - missing.length), Math.floor(maxBytes / PREALLOCATED_BYTES));
  for (const name of missing.slice(0, Math.max(0, added))) {
    try {
      writeFileSync(join(store, UNFINISHED), Buffer.alloc(PREALLOCATED_BYTES));
      renameSync(join(store, UNFINISHED), join(store, name));
    } finally {
      rmSync(join(store, UNFINISHED), { force: true });
    }
  }
}

/** After a power failure a file may be short, or have records although its new name is lost. */
export function deleteUnusableSegments(store: string): void {
  const zeros = Buffer.alloc(PREALLOCATED_BYTES);
  for (const path of preallocatedSegmentsIn(store)) if (!zeros.equals(readFileSync(path))) rmSync(path);
}
