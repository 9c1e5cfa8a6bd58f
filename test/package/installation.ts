import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { readFile } from '../support/read-file.ts';

const EXAMPLE = /```js\n(import \{ startNode \}.*?)```/s.exec(readFile('docs/using/keyspaces.md'))![1]!;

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

/** Runs a program in a folder, without the commands and settings of `npm test`. @returns what it prints. */
export function runIn(folder: string, command: string, ...args: readonly string[]): string {
  const env = Object.entries(process.env).filter(([name]) => !/^(npm_|COTERIE_|NODE_COMPILE)/i.test(name));
  return execFileSync(command, args, { cwd: folder, env: Object.fromEntries(env), encoding: 'utf8' });
}

/** Runs the documented example, the command, the console and a script where Coterie is installed. */
export function expectInstalled(folder: string, node = process.execPath): void {
  writeFileSync(join(folder, 'example.mjs'), EXAMPLE);
  expect(runIn(folder, node, 'example.mjs')).toMatch(/^redis:\/\/127\.0\.0\.1:\d+\n$/);
  const main = join(folder, 'node_modules/coterie', manifest.bin.coterie);
  expect(runIn(folder, node, main, '--version')).toMatch(/^\d+\.\d+\.\d+\n$/);
  expect(readFileSync(join(main, '../LICENSES.txt'), 'utf8')).toMatch(/^# zod .*\n\nMIT License/m);
  expect(readFileSync(join(folder, 'node_modules/coterie/NOTICE'), 'utf8')).toContain('the Snowball project');
  const server = join(folder, 'node_modules/coterie', manifest.bin['coterie-server']);
  expect(runIn(folder, node, server, '--version')).toMatch(/^Coterie .* v=/);
  writeFileSync(join(folder, 'console.mjs'), FETCH_CONSOLE);
  expect(runIn(folder, node, 'console.mjs')).toBe('200\n200\n200\n');
  writeFileSync(join(folder, 'script.mjs'), RUN_SCRIPT);
  expect(runIn(folder, node, 'script.mjs')).toBe('Lua 5.1\n');
}
