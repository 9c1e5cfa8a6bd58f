import { hash } from 'node:crypto';
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/** What a bundle is built from. */
const INPUTS = ['src/**/*.*', 'scripts/bundle.ts', 'scripts/bundle/*', 'node_modules/.package-lock.json'];

/** The file of a bundle that has the `fingerprint` of its inputs. */
export const FINGERPRINT_FILE = '.inputs';

/** A digest of the inputs' names, sizes and times. An input may be replaced by an older file, as `tar` and `rsync` do. */
export function fingerprint(root: string = ROOT): string {
  const inputs = globSync(INPUTS, { cwd: root }).toSorted();
  const lines = inputs.map(input => {
    const { size, mtimeMs } = statSync(join(root, input));
    return `${input} ${size} ${mtimeMs}`;
  });
  return hash('sha256', lines.join('\n'));
}

/** Whether `folder` has no bundle, or one of other inputs than those in the checkout `root`. */
export function isStale(folder: string, root: string = ROOT): boolean {
  const file = join(folder, FINGERPRINT_FILE);
  return !existsSync(file) || readFileSync(file, 'utf8') !== fingerprint(root);
}
