import { globSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/** What a bundle is built from. Directories are included, because only their times show a deleted or renamed file. */
const INPUTS = ['src/**', 'scripts/bundle.ts', 'scripts/bundle/**', 'node_modules/.package-lock.json'];

/** Whether `folder` has no bundle, or one whose `main.js` is older than an input in the checkout `root`. */
export function isStale(folder: string, root: string = ROOT): boolean {
  const builtMs = modifiedMs(join(folder, 'main.js'));
  return globSync(INPUTS, { cwd: root }).some(input => modifiedMs(join(root, input)) >= builtMs);
}

/** 0 for a missing file. */
function modifiedMs(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
