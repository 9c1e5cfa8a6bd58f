import { describe, expect, it } from 'vitest';
import type { LogVersion } from '../../src/protocol/redis/log-version.ts';
import { ENTRIES, keyWithId } from '../../src/types/streams/stream-keys.ts';
import { entryBytes } from '../../src/types/streams/stream-values.ts';
import { SLOW } from '../support/long.ts';
import { runOn, testMachine } from './test-machine.ts';

/** Stops a script somewhere in an `XREADGROUP` of many entries. Each `shift` moves that point by a few steps. */
function stoppedReader(version: LogVersion, shift: number, entries = 300) {
  const machine = testMachine();
  const run = (...args: readonly string[]): string => runOn(machine, args, version);
  run('EVAL', `for i = 1, ${entries} do redis.call('XADD', 's', i .. '-0', 'f', 'v') end`, '0');
  run('XGROUP', 'CREATE', 's', 'g', '0');
  // Inside `pcall` a script has 15 million steps, and a loop takes one for each iteration.
  const script =
    "pcall(function() for _ = 1, ARGV[1] do end redis.call('XREADGROUP', 'GROUP', 'g', 'ann', 'STREAMS', 's', '>') end)";
  expect(run('EVAL', script, '0', String(14_950_000 + 110 * shift))).toContain('the script takes too long');
  const pending = (...consumer: readonly string[]): number =>
    Number(/\d+/.exec(run('XPENDING', 's', 'g', '-', '+', '100000', ...consumer)));
  return { run, pending };
}

describe('A script that reaches its step limit inside a write command', () => {
  it.each([300, 2_500])('is stopped only after the command, with %d entries', SLOW, entries => {
    const { pending, run } = stoppedReader(3, 0, entries);
    expect([pending(), pending('ann')]).toEqual([entries, entries]);
    expect(run('EVAL', "return redis.call('XLEN', 's')", '0')).toBe(`:${entries}\r\n`);
  });

  it('can tear a consumer group in log version 2, which the next read of its history repairs', SLOW, () => {
    const torn = [0, 1, 2].map(shift => stoppedReader(2, shift)).find(({ pending }) => pending() !== pending('ann'))!;
    expect(torn.run('XINFO', 'STREAM', 's', 'FULL', 'COUNT', '0')).toMatch(/^\*/);
    expect(torn.run('XREADGROUP', 'GROUP', 'g', 'ann', 'STREAMS', 's', '0')).toMatch(/^\*1\r\n/);
    expect(torn.pending()).toBe(torn.pending('ann'));
  });
});

describe('A stream entry that 0.3.0 has overwritten', () => {
  const later = (bytes: number) => Buffer.from(entryBytes([Buffer.from('secret'), Buffer.alloc(bytes, 'x')]));

  it.each([
    ['a shorter entry', Buffer.concat([later(10), Buffer.alloc(4_000)])],
    ['the beginning of a longer entry', later(8_000).subarray(0, 4_000)],
    ['anything', Buffer.alloc(4_000, 0xff)],
  ])('with %s has an error instead of its fields, and can be removed', (_, bytes) => {
    const machine = testMachine();
    const run = (line: string): string => runOn(machine, line.split(' '));
    for (const id of [1, 2]) run(`XADD s ${id} f v`);
    machine.executor.run(() =>
      machine
        .keysAt(0)
        .open(Buffer.from('s'), 'stream')
        .set(keyWithId(ENTRIES, 1n << 64n), bytes),
    );
    const error = '-ERR the stream entry 1-0 is damaged: remove it with XDEL\r\n';
    const entries = `*2\r\n*2\r\n$3\r\n1-0\r\n${error}*2\r\n$3\r\n2-0\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n`;
    expect(run('XRANGE s - +')).toBe(entries);
    expect(run('DUMP s')).toBe(error);
    run('XGROUP CREATE s g 0');
    expect(run('XREADGROUP GROUP g ann STREAMS s >')).toContain(entries);
    expect(run('XDEL s 1')).toBe(':1\r\n');
    expect(run('DUMP s')).toMatch(/^\$/);
  });
});
