import { describe, expect, it } from 'vitest';
import type { Request } from '../../src/engine-host/strong-request.ts';
import type { LogVersion } from '../../src/protocol/redis/log-version.ts';
import { SLOW } from '../support/long.ts';
import { applyOn, requestOf, runOn, testMachine, transactionOf } from './test-machine.ts';

const OOM = "OOM command not allowed when used memory > 'maxmemory'.";
const ABORTED = `-${OOM}\r\n`;

/** A replica with two jobs, some other keys, and this many free bytes. */
function withFreeBytes(freeBytes: number) {
  const machine = testMachine();
  for (const line of ['RPUSH todo a b', `SET s ${'x'.repeat(3_000)}`, 'ZADD z 1 a 2 b', 'GEOADD g 13 38 a'])
    runOn(machine, line.split(' '));
  const limitBytes = machine.databases.shared.bytes + freeBytes;
  return {
    run: (request: Request, version?: LogVersion): string => applyOn(machine, [request], { limitBytes, version })[0]!,
    jobs: (): string => runOn(machine, ['LLEN', 'todo']),
  };
}

const script = (source: string, ...args: readonly string[]): readonly string[] => ['EVAL', source, '0', ...args];
const SET_BY_SCRIPT = script("return redis.call('SET', 'd', 1)");

describe('A transaction', () => {
  const MOVE_JOB = transactionOf('LREM todo 1 a', 'HSET doing job a');

  it('that adds data is rejected as a whole if memory is full', () => {
    const { run, jobs } = withFreeBytes(-100);
    expect([run(MOVE_JOB), jobs()]).toEqual([ABORTED, ':2\r\n']);
  });

  it('runs as a whole if memory fills up half-way', () => {
    const { run } = withFreeBytes(100);
    expect(run(transactionOf('COPY s d', 'LPOP todo', 'SET e 1'))).toBe('*3\r\n:1\r\n$1\r\na\r\n+OK\r\n');
  });

  it('that only removes data runs if memory is full', () => {
    expect(withFreeBytes(-100).run(transactionOf('LREM todo 1 a', 'DEL z'))).toBe('*2\r\n:1\r\n:1\r\n');
  });

  it('that has written lets its script add data', () => {
    expect(withFreeBytes(-100).run(transactionOf('LREM todo 1 a', SET_BY_SCRIPT))).toBe('*2\r\n:1\r\n+OK\r\n');
  });

  it('that has deleted functions runs as a whole', () => {
    expect(withFreeBytes(-100).run(transactionOf('FUNCTION FLUSH', SET_BY_SCRIPT))).toBe('*2\r\n+OK\r\n+OK\r\n');
  });

  it.each([[SET_BY_SCRIPT], [script('#!lua\nreturn 1')]])(
    'stops if a script is denied memory before any write: %s',
    first => {
      const { run, jobs } = withFreeBytes(-100);
      expect([run(transactionOf('LLEN todo', first, 'LPOP todo')), jobs()]).toEqual([ABORTED, ':2\r\n']);
    },
  );

  it('in an entry of 0.4.0 keeps its partial effect', () => {
    expect(withFreeBytes(-100).run(MOVE_JOB, 3)).toBe(`*2\r\n:1\r\n-${OOM}\r\n`);
  });
});

describe.each([
  'SETBIT d 7 1',
  'SETRANGE d 0 x',
  'BITFIELD d INCRBY u8 0 1',
  'BITOP OR d s',
  'COPY s d',
  'ZUNIONSTORE d 1 z',
  'ZINTERSTORE d 1 z',
  'ZDIFFSTORE d 1 z',
  'ZRANGESTORE d z 0 -1',
  'SORT todo ALPHA STORE d',
  'GEOSEARCHSTORE d g FROMLONLAT 13 38 BYRADIUS 9 km',
])('With memory full, %s', line => {
  const call = (before: string): string =>
    withFreeBytes(-100).run(requestOf(script(`${before} return redis.call(unpack(ARGV))`, ...line.split(' '))));

  it('runs in a script that has written or has allow-oom, and nowhere else', () => {
    expect(call("redis.call('LPOP', 'todo')")).not.toMatch(/^-/);
    expect(call('#!lua flags=allow-oom\n')).not.toMatch(/^-/);
    expect(call('')).toMatch(/^-OOM/);
    expect(withFreeBytes(-100).run(requestOf(line))).toMatch(/^-OOM/);
  });
});

it('A single command that would allocate more than is free is rejected', () => {
  expect(withFreeBytes(1_000).run(requestOf('SETBIT d 4000000000 1'))).toBe(`-${OOM}\r\n`);
});

it.each(["'SETRANGE', i, 1e6, 'x'", "'RPUSH', 'list', ARGV[1]"])(
  'A script that writes without end is stopped at 64 MiB in a small keyspace: %s',
  call => {
    const endless = script(`for i = 1, 200 do redis.call(${call}) end`, 'x'.repeat(1e6));
    expect(withFreeBytes(1_000).run(requestOf(endless))).toMatch(/^-ERR the script has written more than 64 MiB/);
  },
);

it('A script frees the collections that it replaces while it runs', () => {
  const usedBytes: number[] = [];
  const machine = testMachine({ calledByScript: () => void usedBytes.push(machine.databases.usedBytes) });
  runOn(machine, ['RPUSH', 'list', ...Array.from({ length: 500 }, () => 'x'.repeat(1_000))]);
  runOn(machine, script("for _ = 1, 50 do redis.call('COPY', 'list', 'copy', 'REPLACE') end"));
  expect(Math.max(...usedBytes)).toBeLessThan(5 * usedBytes[0]!);
});

it('A script may update one small value more often than its copies would fit in the write limit', SLOW, () => {
  const updates = script("for i = 1, 20000 do redis.call('PFADD', 'visitors', i) end return 1");
  expect(withFreeBytes(1e6).run(requestOf(updates))).toBe(':1\r\n');
});
