import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { TRANSLATED } from '../../../src/config/redis/directives.ts';
import { freePortRange } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { configuredServer, threeServers } from '../configured-servers.ts';
import { run, send, startWithFile, temporaryDir } from '../server-process.ts';

const set = async (port: number, ...pairs: readonly string[]) =>
  String((await send(port, ['CONFIG', 'SET', ...pairs]))[0]);

it('CONFIG REWRITE keeps what CONFIG SET has changed across a restart, and the rest of the file', SLOW, async () => {
  const [dir, port] = [temporaryDir(), await freePortRange(1)];
  const file = join(dir, 'redis.conf');
  mkdirSync(join(dir, 'new dir'));
  const head = `# caf\xe9\r\nport ${port}\r\nenable-protected-configs local\r\ninclude ${dir}/new*\r\n`;
  writeFileSync(file, `${head}dir ${dir}\r\ntimeout 7\r\nsave 900 1\r\nsave 300 10\r\n`, 'latin1');
  const first = await startWithFile(file);
  expect(await run(port, 'SET k v', 'CONFIG GET save')).toEqual(['OK', ['save', '900 1 300 10']]);
  const limits = ['client-output-buffer-limit', 'pubsub 128mb 64mb 90', 'client-query-buffer-limit', '2mb'];
  const others = ['timeout', '9', 'save', '60 5', 'loglevel', 'notice', 'hz', '20', 'shutdown-timeout', '30'];
  expect(await set(port, ...limits, ...others, 'dir', join(dir, 'new dir'))).toBe('OK');
  const [before, rewritten, info] = await run(port, 'CONFIG GET *', 'CONFIG REWRITE', 'INFO server');
  expect([rewritten, info]).toEqual(['OK', expect.stringContaining(`\r\nconfig_file:${file}\r\n`)]);
  expect(readFileSync(file, 'latin1')).toContain(`${head}dir "${dir}/new dir"\r\ntimeout 9\r\n`);
  expect(readFileSync(file, 'latin1')).toContain(`\r\n#!coterie data-dir ${dir}/coterie\r\n`);
  const shown = (before as string[]).filter((_, i) => i % 2 === 0);
  expect(Object.keys(TRANSLATED).filter(name => !shown.includes(name))).toEqual([
    'include',
    'loadmodule',
    'user',
    'rename-command',
  ]);

  await first.end('SIGKILL');
  await startWithFile(file);
  expect(await run(port, 'CONFIG GET *', 'GET k')).toEqual([before, 'v']);
  expect(existsSync(join(dir, 'new dir', 'coterie'))).toBe(false);
});

it('a server without a data directory refuses appendonly, and keeps a new password in its file', SLOW, async () => {
  const server = await configuredServer('save ""', 'maxmemory 32mb');
  const { port } = server;
  await server.start().ready();
  expect(await set(port, 'appendonly', 'yes')).toContain('has no data-dir');
  expect(await set(port, 'dbfilename', 'other.rdb')).toContain("can't set protected config");
  await run(port, `SET k ${'x'.repeat(1 << 20)}`);
  const [info] = await run(port, 'INFO memory');
  expect(Math.round(Number(/used_memory:(\d+)/.exec(String(info))![1]) / 2 ** 20)).toBe(1);
  expect(await run(port, 'CONFIG SET requirepass sesame', 'CONFIG REWRITE')).toEqual(['OK', 'OK']);
  await server.stop('SIGKILL');
  await server.start().ready();
  expect(await run(port, 'PING', 'AUTH sesame')).toEqual([expect.stringMatching(/^-NOAUTH/), 'OK']);
});

it('the memory limit and policy change on all nodes, and the latest CONFIG SET outlasts restarts', SLOW, async () => {
  const servers = await threeServers();
  const ports = servers.map(({ port }) => port);
  const [first, second] = servers;
  await Promise.all(servers.map(server => server.start().ready()));
  const shown = async () =>
    (await Promise.all(ports.map(port => run(port, 'CONFIG GET maxmemory maxmemory-policy')))).map(String);
  expect(await set(first.port, 'maxmemory', '8mb', 'maxmemory-policy', 'ALLKEYS-LRU')).toBe('OK');
  expect(await shown()).toEqual(ports.map(() => 'maxmemory,8388608,maxmemory-policy,allkeys-lru'));

  expect(await run(second.port, 'CONFIG REWRITE')).toEqual(['OK']);
  const expected = ports.map(() => 'maxmemory,16777216,maxmemory-policy,allkeys-lru');
  expect(await set(first.port, 'maxmemory', '16mb', 'notify-keyspace-events', 'Ex')).toBe('OK');
  expect(await shown()).toEqual(expected);

  await second.stop();
  expect(second.text).toContain('maxmemory 8388608');
  await second.start().ready();
  expect(await shown()).toEqual(expected);
});
