import { spawn } from 'node:child_process';
import { globSync, mkdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
// A dependency of Vitest.
import { rolldown } from 'rolldown';
import type { TestProject } from 'vitest/node';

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

/**
 * Bundles the sources for the tests that start nodes. A node of 600 modules takes 0.8 s of CPU time until it listens,
 * and one of 40 chunks 0.3 s.
 */
export async function setup(project: TestProject): Promise<void> {
  project.provide('program', PROGRAM);
  if (changedMs('src/**/*.ts') < changedMs(PROGRAM)) return;
  await bundleProgram(FOLDER);
  await fillCompileCache(project.config.env['NODE_COMPILE_CACHE']!);
}

/** Returns the path of the executable. @param folder a direct child of `.cache`. */
export async function bundleProgram(folder: string): Promise<string> {
  mkdirSync(folder, { recursive: true });
  // The executable finds the console's page beside the `package.json` of its own package.
  const manifest = { name: 'coterie', type: 'module', exports: { './package.json': './package.json' } };
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  rmSync(join(folder, 'console'), { force: true });
  symlinkSync('../../console', join(folder, 'console'));
  const bundle = await rolldown({
    input: ['src/main.ts', ...globSync('src/**/*-{worker,probe}.ts')],
    platform: 'node',
    // Their native addons must stay beside them.
    external: ['classic-level', 'msgpackr-extract'],
  });
  await bundle.write({ dir: folder, chunkFileNames: '[name].js' });
  return join(folder, 'main.js');
}

/** When the last of these files was changed, 0 where there is none. */
function changedMs(pattern: string): number {
  return Math.max(0, ...globSync(pattern).map(file => statSync(file).mtimeMs));
}

/**
 * Node.js writes its cache when a process exits, with the functions that it has run. The nodes of most tests are
 * killed, so one that bootstraps a cluster and stops does it here.
 */
async function fillCompileCache(directory: string): Promise<void> {
  const node = spawn(process.execPath, [PROGRAM, 'start', '--port', '0', '--bus-port', '0'], {
    env: { ...process.env, NODE_COMPILE_CACHE: directory },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  for await (const line of createInterface({ input: node.stdout })) {
    if (line.includes('bootstrapped the cluster')) node.kill();
  }
}
