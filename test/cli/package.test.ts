import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { whyNodeIsTooOld } from '../../src/io/package-version.ts';
import { expectInstalled, runIn } from '../package/installation.ts';
import { freePortRange } from '../support/free-ports.ts';
import { LONG_ONLY, SLOW } from '../support/long.ts';
import { startCoterie } from './coterie-process.ts';
import { temporaryDir } from './server-process.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
const MANIFEST = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const PACKAGED: readonly string[] = MANIFEST.files;

/** The folders that a node needs beside the compiled code. */
const SHIPPED = PACKAGED.filter(name => !/^(dist|docs|NOTICE|.*\.md)$/.test(name));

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

it('The image has the license and the notices', () => {
  expect(readFileSync(join(ROOT, 'Dockerfile'), 'utf8')).toMatch(/^COPY .*LICENSE NOTICE /m);
  expect(readFileSync(join(ROOT, '.dockerignore'), 'utf8')).toContain('!LICENSE\n!NOTICE\n');
});

it.each([
  ['12.22.9', false],
  ['24.21.0', false],
  ['25.9.0', false],
  ['26.0.0', true],
  ['27.0.0', true],
])('Node.js %s is new enough: %s', (version, isEnough) => {
  expect(whyNodeIsTooOld(version) === undefined).toBe(isEnough);
});

it('On Windows, a node with a data directory is refused before it writes anything', SLOW, async () => {
  const dir = temporaryDir();
  const env = { NODE_OPTIONS: `--import=${import.meta.resolve('./pose-as-windows.ts')}` };
  const port = String(await freePortRange(1));
  for (const args of [
    ['start', '--data-dir', dir],
    ['server', '--dir', dir],
  ]) {
    const node = startCoterie([...args, '--bind', '127.0.0.1', '--port', port], env);
    expect((await node.ended).status).toBe(1);
    expect(node.stderr).toBe('coterie: a data directory is not supported on Windows: use WSL 2 or the Docker image\n');
  }
  expect(readdirSync(dir)).toEqual([]);
});

it('npm install of a git URL provides the package', LONG_ONLY, () => {
  const folder = temporaryDir();
  runIn(folder, 'npm', 'install', `git+file://${ROOT}`);
  expectInstalled(folder);
});
