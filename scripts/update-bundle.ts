/** Brings `dist/bin` up to date, so that `npm start` and the like never run a stale build. */
import { fileURLToPath } from 'node:url';
import { isStale } from './bundle/is-stale.ts';

const FOLDER = fileURLToPath(new URL('../dist/bin', import.meta.url));

if (isStale(FOLDER)) {
  process.stderr.write('Bundling the sources into dist/bin\n');
  // Loading the bundler takes longer than the check.
  const { bundleProgram } = await import('./bundle.ts');
  await bundleProgram(FOLDER);
}
