import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { TRANSLATED } from '../../../src/config/redis/directives.ts';
import { sendRequests } from '../../../src/tools/redis-client/resp-client.ts';
import { freePortRange } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { DEADLINE_MS } from '../../support/until.ts';
import { run, startWithFile, temporaryDir } from '../server-process.ts';

const set = async (port: number, ...pairs: readonly string[]) =>
  String((await sendRequests({ host: '127.0.0.1', port }, [['CONFIG', 'SET', ...pairs]], DEADLINE_MS))[0]);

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
  const [dir, port] = [temporaryDir(), await freePortRange(1)];
  const file = join(dir, 'redis.conf');
  writeFileSync(file, `port ${port}\ndir ${dir}\nsave ""\nmaxmemory 32mb\n`);
  const first = await startWithFile(file);
  expect(await set(port, 'appendonly', 'yes')).toContain('has no data-dir');
  expect(await set(port, 'dbfilename', 'other.rdb')).toContain("can't set protected config");
  await run(port, `SET k ${'x'.repeat(1 << 20)}`);
  const [info] = await run(port, 'INFO memory');
  expect(Math.round(Number(/used_memory:(\d+)/.exec(String(info))![1]) / 2 ** 20)).toBe(1);
  expect(await run(port, 'CONFIG SET requirepass sesame', 'CONFIG REWRITE')).toEqual(['OK', 'OK']);
  await first.end('SIGKILL');
  await startWithFile(file);
  expect(await run(port, 'PING', 'AUTH sesame')).toEqual([expect.stringMatching(/^-NOAUTH/), 'OK']);
});

it('the memory limit and policy change on all nodes, and the latest CONFIG SET outlasts restarts', SLOW, async () => {
  const base = await freePortRange(3);
  const ports = [base, base + 1, base + 2];
  const files = ports.map(() => join(temporaryDir(), 'redis.conf'));
  const peers = ports.map(port => `127.0.0.1:${port + 10_000}`).join(' ');
  for (const [i, file] of files.entries())
    writeFileSync(file, `port ${ports[i]}\ndir ${join(file, '..')}\njoin ${peers}\n`);
  const servers = await Promise.all(files.map(file => startWithFile(file)));
  const shown = async () =>
    (await Promise.all(ports.map(port => run(port, 'CONFIG GET maxmemory maxmemory-policy')))).map(String);
  expect(await set(base, 'maxmemory', '8mb', 'maxmemory-policy', 'ALLKEYS-LRU')).toBe('OK');
  expect(await shown()).toEqual(ports.map(() => 'maxmemory,8388608,maxmemory-policy,allkeys-lru'));

  expect(await run(base + 1, 'CONFIG REWRITE')).toEqual(['OK']);
  const expected = ports.map(() => 'maxmemory,16777216,maxmemory-policy,allkeys-lru');
  expect(await set(base, 'maxmemory', '16mb', 'notify-keyspace-events', 'Ex')).toBe('OK');
  expect(await shown()).toEqual(expected);

  await servers[1]!.end('SIGTERM');
  expect(readFileSync(files[1]!, 'utf8')).toContain('maxmemory 8388608');
  await startWithFile(files[1]!);
  expect(await shown()).toEqual(expected);
});
