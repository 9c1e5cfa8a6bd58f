import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { TestProject } from 'vitest/node';
import { isStale } from '../../scripts/bundle/is-stale.ts';
import { bundleProgram } from '../../scripts/bundle.ts';
import { cleanEnvironment, Subprocess } from './subprocess.ts';

declare module 'vitest' {
  interface ProvidedContext {
    /** The path of the executable that tests spawn. */
    program: string;
    /** Flags of every `TestNode`. A test's own flags override them. */
    nodeFlags: string[];
  }
}

/** At the same depth below `package.json` as the sources, and able to resolve `node_modules`. */
const FOLDER = fileURLToPath(new URL('../../.cache/program/', import.meta.url));
const PROGRAM = join(FOLDER, 'main.js');

/** Bundles the sources as the build does, for the tests that start nodes. */
export async function setup(project: TestProject): Promise<void> {
  project.provide('program', PROGRAM);
  if (!isStale(FOLDER)) return;
  await bundleProgram(FOLDER);
  await fillCompileCache(project.config.env['NODE_COMPILE_CACHE']!);
}

/** Otherwise the first nodes of all test workers would compile the same code. */
async function fillCompileCache(directory: string): Promise<void> {
  const env = { ...cleanEnvironment(), NODE_COMPILE_CACHE: directory };
  const node = new Subprocess([process.execPath, PROGRAM, 'start', '--port', '0', '--bus-port', '0'], { env });
  node.onLine(line => line.includes('bootstrapped the cluster') && node.child.kill());
  await node.ended;
}
