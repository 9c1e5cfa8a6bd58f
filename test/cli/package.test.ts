import { execFileSync, spawnSync } from 'node:child_process';
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { bundleProgram } from '../../scripts/bundle.ts';
import { whyNodeIsTooOld } from '../../src/io/package-version.ts';
import { isLong, SLOW } from '../support/long.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
const EXAMPLE = /```js\n(import \{ startNode \}.*?)```/s.exec(
  readFileSync(join(ROOT, 'docs/using/keyspaces.md'), 'utf8'),
)![1]!;

const MANIFEST = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const PACKAGED: readonly string[] = MANIFEST.files;

/** The folders that a node needs beside the compiled code. */
const SHIPPED = PACKAGED.filter(name => !/^(dist|docs|.*\.md)$/.test(name));

const FETCH_CONSOLE = `
import { startNode } from 'coterie';
const node = await startNode({ port: 0, 'bus-port': 0, 'http-port': 0, 'log-level': 'error' });
for (const path of ['', 'console/main.js', 'console/overview'])
  console.log((await fetch('http://127.0.0.1:' + node.http.port + '/' + path)).status);
await node.stop();
`;

const RUN_SCRIPT = `
import { SimulatedCluster } from 'coterie/sim';
console.log(new SimulatedCluster().client('n1', 3).call('EVAL', 'return _VERSION', 0));
`;

/** A folder outside the project, as a user's is. */
function emptyFolder(): string {
  const folder = temporaryDirectory();
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Runs a program in a folder, without the commands and settings of `npm test`. @returns what it prints. */
function run(folder: string, command: string, ...args: readonly string[]): string {
  const env = Object.entries(process.env).filter(([name]) => !/^(npm_|COTERIE_|NODE_COMPILE)/i.test(name));
  return execFileSync(command, args, { cwd: folder, env: Object.fromEntries(env), encoding: 'utf8' });
}

/** Runs the documented example, the command, the console and a script where Coterie is installed. */
function expectInstalled(folder: string): void {
  writeFileSync(join(folder, 'example.mjs'), EXAMPLE);
  expect(run(folder, process.execPath, 'example.mjs')).toMatch(/^redis:\/\/127\.0\.0\.1:\d+\n$/);
  const main = join(folder, 'node_modules/coterie', MANIFEST.bin.coterie);
  expect(run(folder, process.execPath, main, '--version')).toMatch(/^\d+\.\d+\.\d+\n$/);
  expect(readFileSync(join(main, '../LICENSES.txt'), 'utf8')).toMatch(/^# zod .*\n\nMIT License/m);
  const server = join(folder, 'node_modules/coterie', MANIFEST.bin['coterie-server']);
  expect(run(folder, process.execPath, server, '--version')).toMatch(/^Coterie .* v=/);
  writeFileSync(join(folder, 'console.mjs'), FETCH_CONSOLE);
  expect(run(folder, process.execPath, 'console.mjs')).toBe('200\n200\n200\n');
  writeFileSync(join(folder, 'script.mjs'), RUN_SCRIPT);
  expect(run(folder, process.execPath, 'script.mjs')).toBe('Lua 5.1\n');
}

it('The package has the command, the console, Lua, and startNode as the docs show it', SLOW, async () => {
  const folder = emptyFolder();
  const installed = join(folder, 'node_modules/coterie');
  mkdirSync(installed, { recursive: true });
  copyFileSync(join(ROOT, 'package.json'), join(installed, 'package.json'));
  for (const name of SHIPPED) cpSync(join(ROOT, name), join(installed, name), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), join(installed, 'node_modules'));
  const build = ['-p', 'tsconfig.build.json', '--noCheck', '--declaration', 'false', '--sourceMap', 'false'];
  run(ROOT, join(ROOT, 'node_modules/.bin/tsc'), ...build, '--outDir', join(installed, 'dist'));
  await bundleProgram(join(installed, 'dist/bin'));
  expectInstalled(folder);

  const oldNode = olderNode();
  if (oldNode === undefined) return;
  for (const program of Object.values<string>(MANIFEST.bin)) {
    const { status, stderr } = spawnSync(oldNode, [join(installed, program), 'start'], { encoding: 'utf8' });
    expect(status).toBe(1);
    expect(stderr).toMatch(/^coterie: needs Node\.js 22\.18 or later, and this is .*\n$/);
  }
});

it('The package has every file that its README links to', () => {
  const links = readFileSync(join(ROOT, 'README.md'), 'utf8').matchAll(/\]\((?!#|https?:)([^/)#]+)/g);
  const linked = [...links].map(([, name]) => name);
  expect(linked).toContain('docs');
  expect(PACKAGED).toEqual(expect.arrayContaining(linked));
});

it.each(SHIPPED)('The image has the folder %s of the package', name => {
  expect(readFileSync(join(ROOT, 'Dockerfile'), 'utf8')).toContain(`COPY ${name} ./${name}\n`);
  expect(readFileSync(join(ROOT, '.dockerignore'), 'utf8')).toContain(`!${name}\n`);
});

/** A Node.js of this machine that is too old, if there is one. */
function olderNode(): string | undefined {
  const folders = process.env['PATH']!.split(delimiter).filter(folder => !folder.includes('node_modules'));
  return folders
    .map(folder => join(folder, 'node'))
    .find(node => {
      const { stdout } = spawnSync(node, ['-p', 'process.versions.node'], { encoding: 'utf8' });
      return stdout && whyNodeIsTooOld(stdout.trim()) !== undefined;
    });
}

it.each([
  ['12.22.9', false],
  ['20.20.2', false],
  ['22.17.1', false],
  ['22.18.0', true],
  ['24.0.0', true],
])('Node.js %s is new enough: %s', (version, isEnough) => {
  expect(whyNodeIsTooOld(version) === undefined).toBe(isEnough);
});

describe.runIf(isLong)('npm install in an empty folder', () => {
  it('of a packed tarball provides all of these', () => {
    const folder = emptyFolder();
    run(ROOT, 'npm', 'pack', '--pack-destination', folder);
    const tarball = readdirSync(folder).find(name => name.endsWith('.tgz'))!;
    run(folder, 'npm', 'install', `./${tarball}`);
    expectInstalled(folder);
  });

  it('of a git URL provides all of these', () => {
    const folder = emptyFolder();
    run(folder, 'npm', 'install', `git+file://${ROOT}`);
    expectInstalled(folder);
  });
});
