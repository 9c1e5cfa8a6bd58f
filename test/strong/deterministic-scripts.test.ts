import { expect, it } from 'vitest';
import { FIRST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { testMachine } from './test-machine.ts';

const SCAN_ALL = `
local cursor, pages = '0', {}
repeat
  local page = redis.call('SCAN', cursor, 'COUNT', 7, 'MATCH', 'k*')
  cursor = page[1]
  pages[#pages + 1] = page
until cursor == '0'
return {pages, redis.call('KEYS', '*')}`;

it('scripts of the first version get the same keys from replicas that have removed different expired ones', () => {
  const replicas = [1, 2].map(() => testMachine());
  replicas[1]!.databases.at(0).sweepExpired = () => {};
  const run = (wallMs: number, commands: readonly (readonly string[])[]): string[] => {
    const requests = commands.map(command => {
      const args = command.map(argument => Buffer.from(argument));
      return { protocol: 2, isRead: false, commands: [args], watched: undefined } as const;
    });
    return replicas.map(replica =>
      Buffer.concat(
        replica.apply({ version: FIRST_VERSION, time: { ms: wallMs, offsetMs: 0 }, limitBytes: 0, requests }, true)!,
      ).toString(),
    );
  };
  const keys = Array.from({ length: 300 }, (_, i) => `k${i}`);
  run(
    1_000,
    keys.map((key, i) => ['SET', key, 'v', 'PX', i % 3 === 0 ? '1000000' : '10']),
  );
  for (let i = 0; i < 20; i++) run(2_000 + i, [['GET', 'k0']]);
  expect(replicas[0]!.databases.keyCount).toBe(100);
  expect(replicas[1]!.databases.keyCount).toBe(300);
  const [one, other] = run(3_000, [['EVAL', SCAN_ALL, '0']]);
  expect(other).toBe(one);
  expect(new Set(one!.match(/k\d+/g)).size).toBe(100);
  expect(run(3_000, [['EVAL', "return redis.call('DBSIZE')", '0']])[0]).toMatch(/^-ERR .* not allowed from script/);
});
