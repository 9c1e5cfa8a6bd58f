import { globSync, mkdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { isStale } from '../../scripts/bundle/is-stale.ts';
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
    utimesSync(join(root, 'dist/bin/main.js'), 2, 2);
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

  it.for(['src/main.ts', 'src/a/b.json', 'dist/bin/main.js'])('is stale after %s is deleted', file => {
    rmSync(join(root, file));
    expect(isBundleStale()).toBe(true);
  });
});
