import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { type LogVersion, NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { SLOW } from '../support/long.ts';
import { testMachine } from './test-machine.ts';

const ENTRIES = 3_000;

/** Runs one command after the other. @returns the reply, and the number of event-loop iterations that it took. */
function runner(version: () => LogVersion = () => NEWEST_VERSION) {
  const machine = testMachine();
  return (...args: readonly string[]): { readonly reply: string; readonly turns: number } => {
    const commands = [args.map(argument => Buffer.from(argument))];
    const requests = [{ protocol: 2, isRead: false, commands, watched: undefined }] as const;
    const time = { ms: 1_000, offsetMs: 0 };
    let replies = machine.apply({ version: version(), time, limitBytes: 0, requests }, true);
    let turns = 1;
    for (; replies === undefined; turns++) replies = machine.resume();
    return { reply: Buffer.concat(replies).toString('latin1'), turns };
  };
}

function add(run: ReturnType<typeof runner>, count: number): void {
  run('EVAL', `for i = 1, ARGV[1] do redis.call('XADD', 's', '*', 'f', 'v') end`, '0', String(count));
}

describe('A command on a stream', () => {
  it('runs in time slices if it has many entries, IDs, keys, groups or consumers', SLOW, () => {
    const run = runner();
    add(run, ENTRIES);
    run('XGROUP', 'CREATE', 's', 'g', '0');
    run('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '>');
    const names = Array.from({ length: ENTRIES }, (_, i) => `1000-${i}`);
    const each = `for i = 1, ${ENTRIES} do redis.call('XGROUP', ARGV[1], 's', ARGV[2] .. i, ARGV[3] .. i) end`;
    run('EVAL', each, '0', 'CREATE', 'group', '0-');
    run('EVAL', each.replace('ARGV[2] .. i', 'ARGV[2]'), '0', 'CREATECONSUMER', 'g', 'consumer');
    for (const [least, ...command] of [
      [12, 'XINFO', 'STREAM', 's', 'FULL', 'COUNT', '0'],
      [3, 'XINFO', 'GROUPS', 's'],
      [3, 'XINFO', 'CONSUMERS', 's', 'g'],
      [3, 'XPENDING', 's', 'g'],
      [3, 'XREAD', 'STREAMS', ...names, ...names],
      // The IDs are parsed, then used.
      [5, 'XACK', 's', 'g', ...names],
      [5, 'XCLAIM', 's', 'g', 'c', '0', ...names],
      [5, 'XDEL', 's', ...names],
      // Only groups and consumers are left.
      [6, 'DUMP', 's'],
    ] as const)
      expect(run(...command).turns, command.slice(0, 3).join(' ')).toBeGreaterThanOrEqual(least);
  });

  it('trims whole nodes of a stream to which more than 2^53 entries were added', () => {
    const run = runner();
    add(run, 250);
    run('XSETID', 's', '1000-249', 'ENTRIESADDED', String(2n ** 62n + 250n));
    // The first node begins with the 2^62nd entry, which is the fourth in its hundred.
    expect(run('XTRIM', 's', 'MAXLEN', '~', '100').reply).toBe(':96\r\n');
    expect(run('XTRIM', 's', 'MAXLEN', '~', '10').reply).toBe(':100\r\n');
  });
});

describe('The lag of a consumer group', () => {
  /** A group that has read the first of eight entries. */
  function group(version?: () => LogVersion) {
    const run = runner(version);
    const call = (line: string): string => run(...line.split(' ')).reply;
    for (let id = 1; id <= 8; id++) call(`XADD s ${id} f v`);
    call('XGROUP CREATE s g 0');
    const read = (count: number): string => call(`XREADGROUP GROUP g c COUNT ${count} NOACK STREAMS s >`);
    read(1);
    const lag = (): number | undefined => {
      const text = /lag\r\n:(-?\d+)/.exec(call('XINFO GROUPS s'))?.[1];
      return text === undefined ? undefined : Number(text);
    };
    return { call, read, lag };
  }

  it('is the number of unread entries or unknown, and 0 once the last entry was delivered', SLOW, () => {
    const random = new SeededRandom(1);
    for (let round = 0; round < 50; round++) {
      const { call, read, lag } = group();
      let last = 8;
      for (let step = 0; step < 30; step++) {
        const some = 1 + (random.uint32() % 4);
        const kind = random.uint32() % 6;
        if (kind === 0) call(`XTRIM s MAXLEN ${some - 1}`);
        else if (kind === 1) call(`XDEL s ${last - some + 1}`);
        else if (kind === 2) read(some);
        else call(`XADD s ${++last} f v`);
        const [, delivered] = /last-delivered-id\r\n\$\d+\r\n(\S+)/.exec(call('XINFO GROUPS s'))!;
        const unread = Number.parseInt(call(`XRANGE s (${delivered} +`).slice(1), 10);
        expect(delivered === `${last}-0` ? [0] : [unread, undefined]).toContain(lag());
      }
    }
  });

  it.each(['XTRIM s MAXLEN 2', 'XDEL s 2'])('stays too high after %s in log version 2, until version 3', removal => {
    let version: LogVersion = 2;
    const { call, read, lag } = group(() => version);
    call(removal);
    read(10);
    expect(lag()).toBeGreaterThan(0);
    version = 3;
    expect(lag()).toBe(0);
    for (const id of [9, 10, 11]) call(`XADD s ${id} f v`);
    read(10);
    call('XADD s 12 f v');
    expect(lag()).toBe(1);
  });
});
