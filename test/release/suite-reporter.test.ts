import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { expect, it } from 'vitest';
import { temporaryDir } from '../cli/server-process.ts';
import { SLOW } from '../support/long.ts';
import { pathOf } from '../support/read-file.ts';

const FILES = {
  'vitest.config.mjs': `export default { test: { globals: true, isolate: false, tags: [{ name: 'slow' }, { name: 'release' }] } };`,
  'mixed.test.js': `
    it('passes', () => {});
    it.runIf(false)('needs a tool', () => {});
    it('is long', { tags: ['release'], skip: true }, () => {});
    describe('slow', { tags: ['slow'] }, () => { it('fails', () => expect.fail()); });`,
  'slow.test.js': `it('passes', { tags: ['slow'] }, () => {});`,
  'broken.test.js': 'throw new Error();',
};

it.each([
  ['!slow', 'Test Files 1 failed | 1 passed (2) Tests 1 passed | 1 skipped (2)'],
  ['slow', 'Test Files 2 failed | 1 passed (3) Tests 1 failed | 1 passed (2)'],
])('The report for %s has all failures, and no test of another suite', SLOW, (filter, summary) => {
  const cwd = temporaryDir();
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text);
  const args = ['run', '--tags-filter', filter, '--reporter', pathOf('test/support/suite-reporter.ts')];
  const { status, stdout } = spawnSync(process.execPath, [pathOf('node_modules/vitest/vitest.mjs'), ...args], { cwd });
  expect(stripVTControlCharacters(String(stdout)).replaceAll(/\s+/g, ' ')).toContain(summary);
  expect(status).toBe(1);
});
