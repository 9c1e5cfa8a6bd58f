// @module-tag slow

import { describe, expect, it, onTestFinished } from 'vitest';
import { absentNames } from '../../../scripts/write-absent-names.ts';
import { TABLE } from '../../../src/commands/execution/command-lookup.ts';
import { UserRules } from '../../../src/commands/permissions/user-rules.ts';
import { hasRedis8, REDIS_8 } from '../../commands/redis-8.ts';
import { RedisProcess } from '../../commands/redis-process.ts';
import { hasValkey, VALKEY } from '../../commands/valkey.ts';
import { elements, textOf } from '../../compatibility/replies.ts';
import { readFile } from '../../support/read-file.ts';
import { configuredServer } from '../configured-servers.ts';
import { run } from '../server-process.ts';

it.runIf(hasRedis8() && hasValkey())('the absent names are those that npm run commands:write finds', async () => {
  expect(readFile('src/protocol/redis/absent-names.json')).toBe(await absentNames());
});

for (const [name, program, isPresent] of [
  ['Redis 8.8', REDIS_8, hasRedis8()],
  ['Valkey 9.1', VALKEY, hasValkey()],
] as const)
  describe.runIf(isPresent)(name, () => {
    async function start() {
      const server = await RedisProcess.startProgram(program);
      onTestFinished(() => server.stop());
      const call = (...words: string[]) => server.run(words.map(word => Buffer.from(word)));
      return { call, list: async (...words: string[]) => elements(await call(...words)).map(textOf) };
    }

    it('has no command or category that an ACL rule cannot name', async () => {
      const { list } = await start();
      const names = [...(await list('COMMAND', 'LIST')), ...(await list('ACL', 'CAT')).map(each => `@${each}`)];
      const rules = names.flatMap(each => [`+${each}`, `-${each}`]);
      expect(rules.length).toBeGreaterThan(700);
      expect(rules.filter(rule => !(UserRules.parse([rule], TABLE) instanceof UserRules))).toEqual([]);
    });

    it('has no eviction policy that CONFIG SET refuses', async () => {
      const policies = (await (await start()).call('CONFIG', 'SET', 'maxmemory-policy', '?')).match(
        /(?<=[:,] )[\w-]+/g,
      )!;
      const server = (await configuredServer()).start();
      await server.ready();
      const replies = await run(server.port, ...policies.map(policy => `CONFIG SET maxmemory-policy ${policy}`));
      expect(policies).toContain('allkeys-lru');
      expect(replies).toEqual(policies.map(() => 'OK'));
    });
  });

it('a server starts with the modules and names of Redis 8, and warns of those that it lacks', async () => {
  const server = await configuredServer(
    ...['rejson', 'redisbloom', 'redistimeseries', 'redisearch'].map(
      name => `loadmodule /usr/lib/redis/modules/${name}.so`,
    ),
    'user shop on nopass ~* +@all -@array -vadd +@timeseries -ts.del -ft.sugadd -flushall',
    'rename-command vsim ""',
    'maxmemory-policy allkeys-lrm',
    'notify-keyspace-events Exoc',
  );
  await server.start().ready();
  expect(server.output.match(/(?<=(loadmodule|notify-keyspace-events): )[^"]+/g)).toEqual([
    'time series are not supported, so TS.* commands fail',
    'no events are published for o, c',
  ]);
  const replies = await run(
    server.port,
    'CONFIG GET notify-keyspace-events',
    'CONFIG SET notify-keyspace-events Eo',
    'ACL SETUSER shop -@arrays',
    'ACL LIST',
    'CONFIG REWRITE',
  );
  expect(replies.map(String)).toEqual([
    'notify-keyspace-events,xE',
    expect.stringContaining("the event class 'o' is not supported"),
    expect.stringContaining('Unknown command or category name'),
    expect.stringMatching(/user shop .* \+@all -flushall/),
    'OK',
  ]);
  expect(server.text.match(/^loadmodule /gm)).toHaveLength(4);
});
