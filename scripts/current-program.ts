/**
 * Prints the path of the executable that `npm start` and the like run: `dist/bin`, which it brings up to date first. A
 * checkout that lacks the bundler, or cannot be written, runs the sources instead.
 */
import { accessSync, constants, existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isStale } from './bundle/is-stale.ts';

const ROOT = fileURLToPath(new URL('../', import.meta.url));
const FOLDER = join(ROOT, 'dist/bin');

function canBundle(): boolean {
  try {
    import.meta.resolve('rolldown');
    accessSync(existsSync(FOLDER) ? FOLDER : ROOT, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

async function currentProgram(): Promise<string> {
  if (!isStale(FOLDER)) return join(FOLDER, 'main.js');
  if (!canBundle()) return join(ROOT, 'src/main.ts');
  process.stderr.write('Bundling the sources into dist/bin\n');
  // Loading the bundler takes longer than the check.
  const { bundleProgram } = await import('./bundle.ts');
  return bundleProgram(FOLDER);
}

process.stdout.write(await currentProgram());
