import { describe, expect, it, vi } from 'vitest';
import type { Request } from '../../src/engine-host/strong-request.ts';
import { WorkingMemory } from '../../src/lib/working-memory.ts';
import { LIBRARY } from '../../src/protocol/rdb/file-items.ts';
import { Payload } from '../../src/protocol/rdb/payload.ts';
import { stringOf } from '../../src/protocol/rdb/value-output.ts';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import type { StateMachine } from '../../src/strong/machine/state-machine.ts';
import { times } from '../commands/modules/module-replica.ts';
import { SLOW } from '../support/long.ts';
import { applyOn, requestOf, testMachine, transactionOf } from './test-machine.ts';

const workingLimits = { totalBytes: 96_000, heapBytes: 32_000 };
const OOM = /^-OOM the request needs more than \d+ bytes of working memory[^\r]*\r\n$/;

const words = (count: number, word: (index: number) => string): string => times(count, word).join(' ');
const long = (index: number): string => String(index).padStart(40, '0');

/** By the name of their key. */
const VALUES: Readonly<Record<string, readonly string[]>> = {
  text: ['SETRANGE text 9999 x'],
  keys: [`MSET ${words(4_000, long)}`],
  short: ['SETRANGE short 99 x'],
  small: ['SADD small x'],
  list: [`RPUSH list ${words(2_000, long)}`],
  same: [`RPUSH same ${words(9_000, () => 'x')}`],
  set: [`SADD set ${words(2_000, long)}`],
  hash: [`HSET hash ${words(10, i => `${i} ${'x'.repeat(10_000)}`)}`],
  geo: [`GEOADD geo ${words(2_000, i => `1 ${i / 1_000} ${long(i)}`)}`],
  doc: [`JSON.SET doc $ [${times(3_000, () => '[1]')}]`],
  stream: [
    ...times(10, i => `XADD stream ${i + 1} f ${'x'.repeat(10_000)}`),
    'XGROUP CREATE stream g 0',
    'XREADGROUP GROUP g old COUNT 5 STREAMS stream >',
  ],
};

/** A replica with the keys that a command names. */
function machineFor(line: string, workingMemory = new WorkingMemory()): StateMachine {
  const machine = testMachine({ workingMemory });
  for (const word of new Set(line.split(' ')))
    for (const each of VALUES[word] ?? []) applyOn(machine, [requestOf(each)]);
  return machine;
}

function stateOf({ databases: { shared } }: StateMachine): readonly number[] {
  return [shared.version, shared.digest, shared.bytes];
}

const limited = (machine: StateMachine, request: Request): string => applyOn(machine, [request], { workingLimits })[0]!;

describe('a command that needs more working memory than its entry allows', () => {
  it.each([
    'MGET text text text text',
    'LCS text short LEN',
    'SETRANGE text 40000 x',
    'SETBIT text 400000 1',
    'BITFIELD text SET u8 400000 1',
    'BF.RESERVE to 0.01 100000',
    'SCAN 0 COUNT 5000 MATCH keys MATCH *',
    'LRANGE list 0 -1',
    'LPOP list 1999',
    'LPOS same x COUNT 0',
    'SORT list LIMIT 0 1 STORE to',
    'COPY list to',
    'DUMP list',
    'SPOP set 1999',
    'SPOP set 2000',
    'SRANDMEMBER set -5000',
    'SUNIONSTORE set set',
    'HGETDEL hash FIELDS 4 0 1 2 3',
    'HGETEX hash EX 9 FIELDS 4 0 0 0 0',
    'ZPOPMAX geo 2000',
    'ZUNIONSTORE to 2 geo set',
    'ZRANGESTORE to geo 0 -1',
    'GEOSEARCH geo FROMLONLAT 1 1 BYRADIUS 999 km COUNT 1',
    'XREADGROUP GROUP g new STREAMS stream >',
    'XREADGROUP GROUP g old STREAMS stream 0',
    'XCLAIM stream g new 0 1 1 1 1',
    'XAUTOCLAIM stream g new 0 0',
    'XINFO STREAM stream FULL',
    'JSON.NUMINCRBY doc $[*][0] 1',
    'JSON.DEL doc $..*',
    'JSON.GET doc INDENT ________',
  ])('is refused without a change, and runs in an entry of version 5: %s', line => {
    const machine = machineFor(line);
    const before = stateOf(machine);
    expect(limited(machine, requestOf(line))).toMatch(OOM);
    expect(stateOf(machine)).toEqual(before);
    expect(applyOn(machine, [requestOf(line)], { version: 5 })[0]![0]).not.toBe('-');
  });

  it.each([
    'ZPOPMAX geo 10',
    'SPOP set 10',
    'HGETDEL hash FIELDS 2 0 1',
    'XREADGROUP GROUP g new COUNT 2 STREAMS stream >',
    'XCLAIM stream g new 0 1 2',
    'XAUTOCLAIM stream g new 0 0 COUNT 2',
    'XAUTOCLAIM stream g new 0 0 JUSTID',
    'XAUTOCLAIM stream g new 1000 0',
  ])('runs on a part of the same key: %s', line => {
    expect(limited(machineFor(line), requestOf(line))).toBe(applyOn(machineFor(line), [requestOf(line)])[0]);
  });
});

describe.each([
  ['indentation', (size: number) => `JSON.GET doc INDENT ${'_'.repeat(size)}`],
  ['repeated values', (size: number) => `JSON.GET doc $[${times(size, () => 0)}]`],
])('a JSON reply with %s', (_, lineOf) => {
  const limits = { totalBytes: 3_000_000, heapBytes: 1_000_000 };
  const run = (size: number, version: 6 | 7) => {
    const machine = testMachine();
    applyOn(machine, [requestOf(`JSON.SET doc $ [[${times(3_000, () => 1)}]]`)], { version });
    const allocate = vi.spyOn(Buffer, 'allocUnsafeSlow').mockClear();
    const [reply] = applyOn(machine, [requestOf(lineOf(size))], { workingLimits: limits, version });
    return { reply, largestBytes: Math.max(...allocate.mock.calls.map(([bytes]) => bytes)) };
  };

  it('is refused before it fills the working memory, from version 7 on', () => {
    const [before, now] = [run(300, 6), run(300, 7)];
    expect(now.reply).toMatch(OOM);
    expect(before.largestBytes).toBeGreaterThan(limits.totalBytes / 2);
    expect(now.largestBytes).toBeLessThan(limits.totalBytes / 2);
  });

  it('is refused at the same sizes in versions 6 and 7', () => {
    const replies = (version: 6 | 7) => times(15, i => run(10 + 10 * i, version).reply!);
    const now = replies(7);
    expect(now).toEqual(replies(6));
    expect(new Set(now.map(reply => reply[0]))).toEqual(new Set('$-'));
  });
});

it('FUNCTION RESTORE stops at the size limit of libraries, from version 7 on', SLOW, () => {
  const restore = (mebibytes: number, version: 6 | 7): string => {
    const code = (i: number): string => `#!lua name=l${i}\nredis.register_function('f${i}', function() end)`;
    const libraries = times(mebibytes, i => Buffer.from(stringOf(Buffer.from(code(i).padEnd(2 ** 20 - 8)))));
    const payload = Payload.containing(libraries.flatMap(library => [Buffer.of(LIBRARY), library]));
    payload.addBlocks(0, payload.blocks);
    const request = requestOf(['FUNCTION', 'RESTORE', payload.seal()]);
    const limits = { totalBytes: 64 << 20, heapBytes: 1 << 20 };
    return applyOn(testMachine(), [request], { workingLimits: limits, version })[0]!;
  };
  expect(restore(16, 7)).toBe('+OK\r\n');
  expect(restore(70, 7)).toBe('-ERR the libraries have more than 16 MiB\r\n');
  expect(restore(70, 6)).toMatch(OOM);
});

describe('an error that invites a retry', () => {
  const PARTIAL = /^-PARTIAL the request has made some of its writes: OOM the request needs more than \d+ bytes/;
  const READ = "redis.call('GET', 'text') return redis.call('MGET', 'text', 'text', 'text', 'text')";
  const scriptOf = (source: string): Request => requestOf(['EVAL', source, '0']);
  const codesIn = (reply: string): unknown => reply.match(/(?<=^-)\w+/gm);

  it.each([READ, READ.replaceAll('.call', '.pcall')])(
    'is given to a script only if it has changed nothing: %s',
    read => {
      const machine = machineFor('text');
      expect(limited(machine, scriptOf(`redis.call('DEL', 'none') ${read}`))).toMatch(OOM);
      expect(limited(machine, scriptOf(`redis.call('INCR', 'n') ${read}`))).toMatch(PARTIAL);
      expect(limited(machine, requestOf('GET n'))).toBe('$1\r\n1\r\n');
    },
  );

  it('is given to a function only if it has changed nothing', () => {
    const machine = machineFor('text');
    const code = `#!lua name=l\nredis.register_function('f', function() redis.call('SETNX', 'n', 1) ${READ} end)`;
    applyOn(machine, [requestOf(['FUNCTION', 'LOAD', code])]);
    expect(limited(machine, requestOf('FCALL f 0'))).toMatch(PARTIAL);
    expect(limited(machine, requestOf('FCALL f 0'))).toMatch(OOM);
  });

  it('is given to the commands of a transaction only if that has changed nothing', () => {
    const machine = machineFor('list');
    expect(codesIn(limited(machine, transactionOf('LRANGE list 0 -1', 'INCR n')))).toEqual(['OOM', 'OOM']);
    const reply = limited(machine, transactionOf('INCR n', 'LRANGE list 0 -1', 'INCR n'));
    expect(codesIn(reply)).toEqual(['PARTIAL', 'PARTIAL']);
  });

  it('is reported alike by a script that it ends in a later time slice', () => {
    const source = "redis.call('INCR', 'n') redis.call('LRANGE', 'list', 0, -1)";
    const machine = testMachine();
    applyOn(machine, [requestOf(`RPUSH list ${words(100_000, long)}`)]);
    const [reply] = applyOn(machine, [scriptOf(source)], { workingLimits: { totalBytes: 2e7, heapBytes: 2e7 } });
    expect(reply).toMatch(/^-PARTIAL .*: OOM the request needs/);
  });

  it("is left alone if it is a script's own", () => {
    const source = "redis.call('SET', 'k', 'v') redis.pcall('INCR', 'k') return redis.error_reply('BUSY job')";
    expect(limited(testMachine(), scriptOf(source))).toBe('-BUSY job\r\n');
  });

  it('is given after changes before log version 8', () => {
    const request = scriptOf(`redis.call('INCR', 'n') ${READ}`);
    expect(applyOn(machineFor('text'), [request], { workingLimits, version: 7 })[0]).toMatch(OOM);
  });
});

describe('the working memory of a request', () => {
  it.each(['GET text', 'GETEX text EX 9'])('includes the earlier replies of a transaction: %s', line => {
    const reply = limited(machineFor(line), transactionOf(...times(100, () => line)));
    expect(reply.match(/OOM/g)!.length).toBeGreaterThanOrEqual(96);
    expect(reply.match(/\$10000/g)!.length).toBeGreaterThanOrEqual(3);
  });

  it.each([
    transactionOf(...times(100, i => `COPY text ${i}`)),
    requestOf(['EVAL', "for i = 1, 100 do redis.call('SET', i, string.rep('x', 10000)) end", '0']),
  ])('includes what a transaction or script has stored: %#', request => {
    const machine = machineFor('text');
    expect(limited(machine, request)).toContain('OOM the request');
    expect(machine.databases.shared.bytes).toBeLessThan(workingLimits.totalBytes);
  });

  it.each([true, false])('keeps a transaction from deleting what it could not return: replying %s', wantsReplies => {
    const machine = machineFor('list small');
    const drain = transactionOf('LRANGE list 0 -1', 'DEL list', 'COTERIE DELIFFAILED small');
    applyOn(machine, [drain], { workingLimits, wantsReplies });
    expect(limited(machine, transactionOf('LLEN list', 'EXISTS small'))).toBe('*2\r\n:2000\r\n:0\r\n');
  });

  it('does not depend on the reads that only one replica runs', () => {
    const read = { ...requestOf('SRANDMEMBER small -3000'), isRead: true };
    const write = transactionOf('SRANDMEMBER set -400', 'SPOP set 10');
    const [replying, other] = [true, false].map(wantsReplies => {
      const machine = machineFor('small set');
      applyOn(machine, [read, write], { workingLimits, wantsReplies });
      expect(limited(machine, requestOf('SCARD set'))).toBe(':1990\r\n');
      return stateOf(machine);
    });
    expect(replying).toEqual(other);
  });

  it('is not taken by values that are stored again with a new expiry', () => {
    const requests = [requestOf('EXPIRE text 100'), requestOf('PERSIST text')];
    expect(applyOn(machineFor('text'), requests, { workingLimits })).toEqual([':1\r\n', '']);
  });

  it('is not taken by other reads: those wait for the next entry', () => {
    const read = { ...requestOf('LRANGE list 0 500'), isRead: true };
    const replies = applyOn(machineFor('list'), [read, read], { workingLimits });
    expect(replies.map(reply => reply.slice(0, 4))).toEqual(['*501', '']);
  });

  it.each(['return t', 'return #cjson.encode(t)', 'return #cmsgpack.pack(t)', "return redis.call('DEL', unpack(t))"])(
    'limits what a script makes of many references to one string: %s',
    SLOW,
    code => {
      const request = requestOf([
        'EVAL',
        `local s, t = string.rep('x', 1e5), {} for i = 1, 200 do t[i] = s end ${code}`,
        '0',
      ]);
      expect(limited(testMachine(), request).slice(0, 200)).toMatch(/not enough memory|more than (8|16) MiB/);
      expect(applyOn(testMachine(), [request], { version: 5 })[0]![0]).not.toBe('-');
    },
  );

  it("includes the last string of a script's reply", () => {
    const request = requestOf(['EVAL', "local s = 'x' for i = 1, 23 do s = s .. s end return {s:sub(99), s, s}", '0']);
    expect(limited(testMachine(), request).slice(0, 200)).toContain('more than 16 MiB');
  });

  it.each([
    ['t', 500],
    ['cjson.encode(t)', 190],
  ])('lets a script on a full node of 512 MiB return what it has popped: %s', SLOW, (result, count) => {
    const machine = testMachine();
    for (let i = 0; i < count; i++) applyOn(machine, [requestOf(['RPUSH', 'jobs', String(i).padEnd(1e5)])]);
    const code = `local t = {} for i = 1, ${count} do t[i] = redis.call('LPOP', 'jobs') end return ${result}`;
    const ofSmallNode = { totalBytes: 128 << 20, heapBytes: 64 << 20 };
    const [reply] = applyOn(machine, [requestOf(['EVAL', code, '0'])], { workingLimits: ofSmallNode });
    expect(reply!.length, reply!.slice(0, 80)).toBeGreaterThan(count * 1e5);
  });

  it.each([
    (i: number) => ['SCRIPT', 'LOAD', `return ${i}`],
    (i: number) => ['FUNCTION', 'LOAD', `#!lua name=l${i}\nredis.register_function('f${i}', function() end)`],
  ])('limits the number of loaded scripts and functions: %#', load => {
    const machine = testMachine();
    const replies = times(10, i => limited(machine, requestOf(load(i))));
    expect([replies[5]![0], replies[9]]).toEqual(['$', expect.stringMatching(OOM)]);
  });

  it('includes the copies of a script while it is compiled', () => {
    expect(limited(testMachine(), requestOf(`EVAL --${'x'.repeat(10_000)} 0`))).toMatch(OOM);
  });

  it("counts towards the node's while it runs, and entries that exhaust that take turns", () => {
    const memory = new WorkingMemory(workingLimits);
    const [first, second] = [machineFor('list', memory), machineFor('list', memory)] as const;
    const requests = [requestOf('SORT list')];
    for (const machine of [first, second])
      machine.apply({ version: NEWEST_VERSION, time: { ms: 0, offsetMs: 0 }, limitBytes: 0, requests }, true);
    expect(memory.usedBytes).toBeGreaterThan(2 * 40_000);
    expect([first.entryMemory.takeTurn(), second.entryMemory.takeTurn()]).toEqual([true, false]);
    while (first.resume() === undefined);
    expect(second.entryMemory.takeTurn()).toBe(true);
    second.abandonEntry();
    expect(memory.usedBytes).toBe(0);
  });
});
