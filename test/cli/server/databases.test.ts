// @module-tag heavy
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freePortRange } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { aofOf, run, ServerProcess, serverSites, temporaryDir } from '../server-process.ts';

const PROBLEM = 'database 40 is in use, but databases is 16: set databases to 41 or more';

async function expectRefusal(server: ServerProcess): Promise<void> {
  await expect(server.ready()).rejects.toThrow();
  expect([(await server.ended).status, server.stderr]).toEqual([1, expect.stringContaining(PROBLEM)]);
}

it.each([
  ['data directory', []],
  ['dump.rdb', ['--save', '']],
])('a server refuses a %s with keys beyond databases, until those are deleted', SLOW, async (_, args) => {
  const [dir, port] = [temporaryDir(), await freePortRange(1)];
  const runWith64 = async (...lines: readonly string[]) => {
    const server = await new ServerProcess(dir, port, ...args, '--databases', '64').ready();
    const replies = await run(port, ...lines, 'SAVE');
    await server.end('SIGTERM');
    return replies;
  };
  await runWith64('SET k low', 'SELECT 20', 'SET k v', 'SELECT 40', 'SET k high');
  await expectRefusal(new ServerProcess(dir, port, ...args));
  expect(await runWith64('SELECT 40', 'GETDEL k', 'SELECT 20', 'FLUSHDB')).toContain('high');
  await new ServerProcess(dir, port, ...args).ready();
  expect(await run(port, 'GET k')).toEqual(['low']);
});

it('a server refuses an append-only file that selects a database beyond databases', SLOW, async () => {
  const dir = temporaryDir();
  writeFileSync(join(dir, 'appendonly.aof'), aofOf('SELECT 40', 'SET k v'));
  await expectRefusal(new ServerProcess(dir, await freePortRange(1), '--appendonly', 'yes'));
});

it('a node with fewer databases than another keeps serving, but saves no incomplete file', SLOW, async () => {
  const [many, ...few] = await serverSites('--databases', '16');
  await Promise.all([many.start('--databases', '64'), ...few.map(site => site.start())].map(server => server.ready()));
  expect(await run(many.port, 'SELECT 40', 'SET k v', 'SAVE')).toEqual(['OK', 'OK', 'OK']);
  expect(await run(few[0].port, 'SAVE', 'SET k v')).toEqual([`-ERR ${PROBLEM}`, 'OK']);
});
