import { execFileSync } from 'node:child_process';
import { cpSync, globSync, mkdirSync, realpathSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { FINGERPRINT_FILE, fingerprint, isStale } from '../../scripts/bundle/is-stale.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const INPUTS = [
  'src/main.ts',
  'src/a/b.json',
  'scripts/bundle.ts',
  'scripts/bundle/a.ts',
  'node_modules/.package-lock.json',
];

describe('A bundle', () => {
  let root: string;
  const isBundleStale = (): boolean => isStale(join(root, 'dist/bin'), root);

  function write(file: string): void {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), '');
  }

  beforeEach(() => {
    root = temporaryDirectory();
    for (const file of [...INPUTS, 'dist/bin/main.js']) write(file);
    for (const path of globSync(['**', ...INPUTS], { cwd: root })) utimesSync(join(root, path), 1, 1);
    writeFileSync(join(root, 'dist/bin', FINGERPRINT_FILE), fingerprint(root));
    return () => rmSync(root, { recursive: true });
  });

  it('is current after a change to a test', () => {
    write('test/a.test.ts');
    expect(isBundleStale()).toBe(false);
  });

  it.for(INPUTS)('is stale after a change to %s', file => {
    write(file);
    expect(isBundleStale()).toBe(true);
  });

  it('is stale after an input is replaced by an older file', () => {
    utimesSync(join(root, 'src/main.ts'), 0, 0);
    expect(isBundleStale()).toBe(true);
  });

  it.for(['src/main.ts', 'src/a/b.json', 'dist/bin'])('is stale after %s is deleted', file => {
    rmSync(join(root, file), { recursive: true });
    expect(isBundleStale()).toBe(true);
  });
});

it('A checkout without the bundler runs its sources', () => {
  const root = realpathSync(temporaryDirectory());
  cpSync(new URL('../../scripts', import.meta.url), join(root, 'scripts'), { recursive: true });
  writeFileSync(join(root, 'package.json'), '{ "type": "module" }');
  const program = execFileSync(process.execPath, [join(root, 'scripts/current-program.ts')], { encoding: 'utf8' });
  expect(program).toBe(join(root, 'src/main.ts'));
});
