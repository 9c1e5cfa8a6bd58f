import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { temporaryDir } from '../cli/server-process.ts';
import { readFile } from '../support/read-file.ts';
import { runSuites } from './run-suites.ts';
import { SUITES, type Suite } from './suites.ts';

it('every test script runs either on each machine of CI or before a release', () => {
  const scripts = Object.keys(manifest.scripts).filter(name => name.startsWith('test:') && name !== 'test:release');
  const inCi = readFile('.ci/run')
    .split('exit 0')[0]!
    .match(/(?<=npm run )test:\S+/g)!;
  expect([...inCi, ...SUITES.map(({ name }) => `test:${name}`)].sort()).toEqual(scripts.sort());
});

it('the client of the Kubernetes suite, which no compiler checks, imports a module of the image', () => {
  const [path] = readFile('test/kubernetes/client.mjs').match(/(?<=\/app\/dist\/)\S+(?=\.js)/)!;
  expect(readFile(`src/${path}.ts`)).toContain('export class RespConnection');
});

it('a release run continues after a failed suite, reports each suite in a line, and fails', async () => {
  const suite = (name: string, script: string, ...tools: string[]): Suite => ({
    name,
    command: ['sh', '-c', script],
    env: { STATE: 'broken' },
    missing: () => tools,
  });
  const suites = [suite('a', 'echo $STATE >&2; exit 3'), suite('b', 'exit 1', 'go', 'mvn'), suite('c', 'true')];
  const folder = temporaryDir();
  let output = '';
  const write = (text: string): void => {
    output += text.replace(/in \d+ s/, 'in N s');
  };
  expect(await runSuites([suites], folder, write)).toBe(false);
  expect(output).toBe(`a  failed in N s: see ${folder}/a.log\nb  skipped: needs go, mvn\nc  passed in N s\n`);
  expect(readFileSync(join(folder, 'a.log'), 'utf8')).toBe('broken\n');
  expect(await runSuites([suites.slice(1)], folder, write)).toBe(true);
  expect(await runSuites([suites.slice(1), suites.slice(0, 1)], folder, write)).toBe(false);
});
