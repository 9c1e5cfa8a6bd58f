import assert from 'node:assert';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The bounds of the caches and pools that a soak would take hours to fill, as they appear in the bundle. Until it is
 * full, a cache cannot be told from a leak.
 */
const BOUNDS: readonly (readonly [name: string, usual: string, small: number])[] = [
  ['MAX_CACHED_STEMS', '8192', 128],
  ['MAX_CACHED_PATHS', '256', 16],
  // The slow log: a private field, which the bundler gives a suffix
  [String.raw`maxLength\$\d+`, '128', 8],
  // Compiled scripts
  ['MAX_SCRIPTS', '1e3', 64],
  // Hot keys
  ['TRACKED_KEYS', '1024', 32],
  // Collected tombstones
  ['COLLECTED_REMEMBERED', '65536', 256],
  // The totals that counters had before a SET
  ['MAX_ENTRIES', '4096', 64],
  // Raft logs
  ['compactAfter', '8 << 20', 1 << 20],
  ['compactAfterEntries', '16384', 512],
  // The pools of the client port and of the bus
  ['OUTPUT_BLOCKS', '256', 4],
  ['SIDE_BLOCKS', '1024', 16],
  ['MAX_IDLE_SLABS', '32', 2],
];

/** The same for the bounds that are settings. */
export const SMALL_CACHE_SETTINGS = ['--conflict-journal-bytes', '32kb'];

/** Edits the bundle in this folder. @throws unless it defines each bound exactly once. */
export function shrinkCaches(folder: string): void {
  const files = globSync(join(folder, '{node,startup}.js')).map(path => ({ path, code: readFileSync(path, 'utf8') }));
  for (const [name, usual, small] of BOUNDS) {
    // The bundler numbers a name that several modules use.
    const definition = new RegExp(String.raw`(?<=[\s(]${name}(?:\$\d+)?(?: =|:) )${usual}(?=[;,])`, 'g');
    const count = files.flatMap(({ code }) => code.match(definition) ?? []).length;
    assert(count === 1, `The bundle defines ${name} as ${usual} in ${count} places`);
    for (const file of files) file.code = file.code.replace(definition, `${small}`);
  }
  for (const { path, code } of files) writeFileSync(path, code);
}
