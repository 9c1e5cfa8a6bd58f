/**
 * Loads a private copy of `src/io/disk`, whose imports from Node.js, timers and clock are those of `node-modules.ts`.
 * All its sizes are divided by `SCALE`, so a megabyte of data has many segments, tables and merges.
 */

import assert from 'node:assert';
import { registerHooks } from 'node:module';
import type { FileDisk } from '../../../../src/io/disk/file-disk.ts';
import type { LsmTree } from '../../../../src/io/disk/lsm/lsm-tree.ts';
import { GLOBALS, MODULES, type WorkerMain } from './node-modules.ts';

export const SCALE = 64;

/** Replaces a text that occurs once in a file of `src/io/disk`. */
export type Edit = readonly [file: string, text: string, replacement: string];

export interface Engine {
  readonly open: typeof FileDisk.open;
  readonly openTree: typeof LsmTree.open;
  readonly workers: Readonly<Record<string, WorkerMain>>;
}

const SOURCES = new URL('../../../../src/io/disk/', import.meta.url).href;
const SIMULATED = JSON.stringify(new URL('node-modules.ts', import.meta.url).href);
/** How the engine writes every size. */
const SIZE = /\b\d+ << [123]0\b/g;
const UNSCALED: readonly Edit[] = [
  // An index entry does not shrink, and would be a far larger share of its block.
  ['lsm/sstable.ts', 'BLOCK_BYTES = 64 << 10', 'BLOCK_BYTES = 4096'],
  // A batch of several records must fit on the volume.
  ['wal/wal-writer.ts', 'MAX_RECORD_BYTES = 128 << 20', 'MAX_RECORD_BYTES = 2 << 20'],
];

let copies = 0;

/** @param bug edits that plant one. */
export async function loadEngine(bug: readonly Edit[] = []): Promise<Engine> {
  // The engine takes the extension of its workers from the end of its own URL.
  const query = `?copy=${++copies}.ts`;
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      if (!context.parentURL?.endsWith(query)) return next(specifier, context);
      if (specifier in MODULES) return { url: moduleOf(specifier), shortCircuit: true };
      const found = next(specifier, context);
      return found.url.startsWith(SOURCES) ? { ...found, url: found.url + query } : found;
    },
    load(url, context, next) {
      const loaded = next(url, context);
      if (!url.endsWith(query)) return loaded;
      const edits = [...UNSCALED, ...bug].filter(([file]) => SOURCES + file + query === url);
      return { ...loaded, source: rewrite(String(loaded.source), edits) };
    },
  });
  try {
    const load = (file: string) => import(SOURCES + file + query);
    const { FileDisk } = await load('file-disk.ts');
    const { LsmTree } = await load('lsm/lsm-tree.ts');
    const { DiskService } = await load('disk-service.ts');
    const { syncFiles } = await load('file-sync.ts');
    const workers: Engine['workers'] = {
      'disk-worker': (port, { path }) => DiskService.start(path, port),
      'file-sync-worker': port => port.on('message', files => port.postMessage(syncFiles(files))).postMessage('ready'),
    };
    return { open: FileDisk.open, openTree: LsmTree.open, workers };
  } finally {
    hooks.deregister();
  }
}

function moduleOf(specifier: string): string {
  const names = Object.keys(MODULES[specifier]!);
  const source = `import { MODULES } from ${SIMULATED}; export const { ${names} } = MODULES['${specifier}'];`;
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

/** Line numbers stay. */
function rewrite(source: string, edits: readonly Edit[]): string {
  for (const [file, text, replacement] of edits) {
    assert.equal(source.split(text).length, 2, `${file} must have "${text}" once`);
    source = source.replace(text, replacement);
  }
  const names = Object.keys(GLOBALS).filter(name => !source.includes(`import { ${name} }`));
  const globals = `import { GLOBALS } from ${SIMULATED}; const { ${names} } = GLOBALS;`;
  return globals + source.replace(SIZE, `(($&) / ${SCALE})`);
}
