// @module-tag heavy
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { hasRedis72, REDIS_SERVER } from '../../commands/redis-process.ts';
import { SLOW } from '../../support/long.ts';
import { Subprocess } from '../../support/subprocess.ts';
import { configuredServer } from '../configured-servers.ts';
import { run, send } from '../server-process.ts';

/** Each setting gets the first value of a row that it accepts. */
const VALUES = [
  ['0', '64kb', 'error', 'flushdb', 'no', 'nosave now'],
  ['1', '1mb', 'silent', 'yes', 'allkeys-lfu', 'KEA'],
  ['99999999999', '999999', '2000', '101', 'pubsub 1mb 1mb 5'],
];
const USERS = [
  'default >second -hexpire',
  'ann on >a db=1,3 ~* +@all',
  'bob on >b ~* +@all -coterie',
  'eve on >e +select|3 +client|id (~a* +get)',
];
/** These would keep the test from connecting, or name files. */
const KEPT = /^(requirepass|dir|dbfilename|maxclients|timeout|tls-.*-file|db0\..*)$/;

it.skipIf(!hasRedis72()).each(VALUES)('Redis starts with a rewritten file: %s', SLOW, async (...values) => {
  const server = await configuredServer('enable-protected-configs yes');
  const { port } = server;
  await server.start().ready();
  mkdirSync(join(server.dir, 'moved'));
  const [before] = (await run(port, 'CONFIG GET *')) as [string[]];
  const names = before.filter((name, i) => i % 2 === 0 && !KEPT.test(name));
  const changes = names.flatMap(name => values.toReversed().map(value => ['CONFIG', 'SET', name, value]));
  await send(port, ...changes);
  const commands = [
    'CONFIG SET dir moved requirepass p',
    ...USERS.map(user => `ACL SETUSER ${user}`),
    'CONFIG REWRITE',
  ];
  expect(await run(port, ...commands)).toEqual(commands.map(() => 'OK'));
  const state = () => run(port, 'AUTH p', 'ACL LIST', 'CONFIG GET *-rate maxmemory* log-level data-dir *query*');
  const rewritten = await state();
  await server.loseDisk();
  await server.start().serves('p');
  expect(await state()).toEqual(rewritten);
  await server.loseDisk();

  const redis = new Subprocess([REDIS_SERVER, server.file, '--loglevel', 'notice', '--appendonly', 'no']);
  onTestFinished(() => redis.kill());
  await redis.printed(/Ready to accept/);
  expect(await run(port, 'PING', 'AUTH second', 'AUTH eve e')).toEqual([expect.stringMatching(/^-NO/), 'OK', 'OK']);
});
