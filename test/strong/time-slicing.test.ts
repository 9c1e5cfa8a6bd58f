import { describe, expect, it, vi } from 'vitest';
import type { Request } from '../../src/engine-host/strong-request.ts';
import { runAllSteps } from '../../src/lib/steps.ts';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import type { StrongKeyspace } from '../../src/strong/keyspace/strong-keyspace.ts';
import { GrowingValues } from '../../src/types/dataset/growing-values.ts';
import { SLOW } from '../support/long.ts';
import { STRONG, StrongClient, threeStrong } from './strong-nodes.ts';
import { requestOf, runOn, testMachine } from './test-machine.ts';

/** Runs one command. @returns its reply, and the number of event-loop iterations that it took. */
function runner(machine = testMachine()) {
  return (...args: readonly string[]): { readonly reply: string; readonly turns: number } => {
    const commands = [args.map(argument => Buffer.from(argument))];
    const requests = [{ protocol: 2, isRead: false, commands, watched: undefined }] as const;
    let replies = machine.apply(
      { version: NEWEST_VERSION, time: { ms: 1_000, offsetMs: 0 }, limitBytes: 0, requests },
      true,
    );
    let turns = 1;
    for (; replies === undefined; turns++) replies = machine.resume();
    return { reply: Buffer.concat(replies).toString('latin1'), turns };
  };
}

describe('A command of a strong keyspace', () => {
  it('on many keys runs in time slices', SLOW, () => {
    const run = runner();
    const keys = Array.from({ length: 20_000 }, (_, i) => `k${i}`);
    const set = run('MSET', ...keys.flatMap(key => [key, 'v']));
    expect(set.reply).toBe('+OK\r\n');
    expect(set.turns).toBeGreaterThanOrEqual(20);
    expect(run('MGET', ...keys).reply).toBe(`*20000\r\n${'$1\r\nv\r\n'.repeat(20_000)}`);
    expect(run('DEL', ...keys, 'absent')).toMatchObject({ reply: ':20000\r\n' });
    expect(run('DBSIZE').reply).toBe(':0\r\n');
  });

  it('flushes expired keys without visiting each', () => {
    const machine = testMachine();
    for (let i = 0; i < 100; i++) runOn(machine, ['SET', `{slot}${i}`, 'v', 'PX', '1']);
    const expiryAtMs = vi.spyOn(machine.databases.at(0).store.records, 'expiryAtMs');
    const time = { ms: 2_000, offsetMs: 0 };
    machine.apply({ version: NEWEST_VERSION, time, limitBytes: 0, requests: [requestOf('FLUSHALL')] }, true);
    expect([machine.databases.shared.bytes, expiryAtMs.mock.calls.length]).toEqual([0, 0]);
  });

  it('on long strings runs in time slices', SLOW, () => {
    const run = runner();
    const inSlices = (reply: string): object => ({ reply, turns: expect.toSatisfy(turns => turns >= 10) });
    run('SETBIT', 'bits', '399999999', '1');
    expect(run('BITCOUNT', 'bits')).toEqual(inSlices(':1\r\n'));
    expect(run('BITPOS', 'bits', '1')).toEqual(inSlices(':399999999\r\n'));
    expect(run('BITOP', 'NOT', 'others', 'bits')).toEqual(inSlices(':50000000\r\n'));
    expect(run('BITPOS', 'others', '0')).toEqual(inSlices(':399999999\r\n'));
    run('SETRANGE', 'a', '4999', 'x');
    run('SETRANGE', 'b', '5999', 'x');
    expect(run('LCS', 'a', 'b', 'LEN')).toEqual(inSlices(':5000\r\n'));
  });

  it('may be one of many in a script that change a large string', () => {
    const run = runner();
    run('SETBIT', 'bits', '79999999', '1');
    run('EVAL', "for i = 1, 1000 do redis.call('SETBIT', 'bits', i * 79999, 1) end", '0');
    expect(run('BITCOUNT', 'bits').reply).toBe(':1001\r\n');
  });

  it('on a long list runs in time slices, which do not show in the reply', SLOW, () => {
    const run = runner();
    const elements = Array.from({ length: 20_000 }, (_, i) => `${(i * i) % 7}`);
    const bulks = (values: readonly string[]): string =>
      `*${values.length}\r\n${values.map(value => `$${value.length}\r\n${value}\r\n`).join('')}`;
    const inSlices = (reply: string): object => ({ reply, turns: expect.toSatisfy(turns => turns >= 10) });
    expect(run('RPUSH', 'l', ...elements)).toEqual(inSlices(':20000\r\n'));
    expect(run('LRANGE', 'l', '5', '-5')).toEqual(inSlices(bulks(elements.slice(5, -4))));
    expect(run('SORT', 'l', 'DESC')).toEqual(inSlices(bulks(elements.toSorted().reverse())));
    expect(run('SORT', 'l', 'BY', 'nosort', 'DESC')).toEqual(inSlices(bulks(elements.toReversed())));
    const twos = elements.flatMap((value, i) => (value === '2' ? [`:${i}\r\n`] : []));
    expect(run('LPOS', 'l', '2', 'COUNT', '0')).toEqual(inSlices(`*${twos.length}\r\n${twos.join('')}`));
    expect(run('LPOS', 'l', '2', 'RANK', '-3000').reply).toBe(twos.at(-3000));
    expect(run('LINSERT', 'l', 'AFTER', 'x', 'y')).toEqual(inSlices(':-1\r\n'));
    expect(run('LPOS', 'l', '2')).toEqual({ reply: ':3\r\n', turns: 1 });

    const left = elements.filter((value, i) => value !== '2' || i >= elements.lastIndexOf('2'));
    expect(run('LREM', 'l', `${twos.length - 1}`, '2')).toEqual(inSlices(`:${twos.length - 1}\r\n`));
    expect(run('LRANGE', 'l', '0', '-1').reply).toBe(bulks(left));
    const ones = left.filter(value => value === '1').length;
    expect(run('LREM', 'l', '-5000', '1')).toEqual(inSlices(`:5000\r\n`));
    const firstOnes = left.flatMap((value, i) => (value === '1' ? [i] : [])).slice(0, ones - 5_000);
    const rest = left.filter((value, i) => value !== '1' || firstOnes.includes(i));
    expect(run('LPOP', 'l', '3000').reply).toBe(bulks(rest.slice(0, 3_000)));
    expect(run('RPOP', 'l', '3000').reply).toBe(bulks(rest.slice(-3_000).reverse()));
    expect(run('SORT', 'l', 'STORE', 'm').reply).toBe(`:${rest.length - 6_000}\r\n`);
    expect(run('LRANGE', 'm', '0', '-1').reply).toBe(bulks(rest.slice(3_000, -3_000).toSorted()));
  });

  it('that removes many adjacent elements runs in time slices, but removes all elements of a key in one', SLOW, () => {
    const run = runner();
    const members = Array.from({ length: 20_000 }, (_, i) => `${i}`);
    const inSlices = (reply: string): object => ({ reply, turns: expect.toSatisfy(turns => turns >= 9) });
    run('RPUSH', 'l', ...members);
    expect(run('LTRIM', 'l', '5000', '9999')).toEqual(inSlices('+OK\r\n'));
    expect(run('LRANGE', 'l', '0', '0').reply).toBe('*1\r\n$4\r\n5000\r\n');
    expect(run('LRANGE', 'l', '-1', '-1').reply).toBe('*1\r\n$4\r\n9999\r\n');
    expect(run('LPOP', 'l', '4999')).toMatchObject({ turns: expect.toSatisfy(turns => turns >= 9) });
    expect(run('LLEN', 'l').reply).toBe(':1\r\n');
    run('RPUSH', 'l', ...members);
    expect(run('LTRIM', 'l', '1', '0')).toEqual({ reply: '+OK\r\n', turns: 1 });
    run('ZADD', 'z', ...members.flatMap(member => [member, member]));
    expect(run('ZREMRANGEBYSCORE', 'z', '-inf', '(10000')).toEqual(inSlices(':10000\r\n'));
    expect(run('ZRANGE', 'z', '0', '0').reply).toBe('*1\r\n$5\r\n10000\r\n');
    expect(run('ZREMRANGEBYRANK', 'z', '0', '-1')).toEqual({ reply: ':10000\r\n', turns: 1 });
    expect(run('EXISTS', 'l', 'z').reply).toBe(':0\r\n');
  });

  it('with a long reply builds it in time slices', SLOW, () => {
    const run = runner();
    run('RPUSH', 'l', ...Array.from({ length: 50 }, (_, i) => `${i % 10}`.repeat(1_000_000)));
    const { reply, turns } = run('LRANGE', 'l', '0', '-1');
    expect(turns).toBeGreaterThanOrEqual(6);
    const bulks = Array.from({ length: 50 }, (_, i) => `$1000000\r\n${`${i % 10}`.repeat(1_000_000)}\r\n`);
    expect(reply === `*50\r\n${bulks.join('')}`).toBe(true);
  });

  it('is refused when its reply would be longer than any value', () => {
    const run = runner();
    run('SET', 'k', 'x'.repeat(2 << 20));
    const keysOf = (count: number): string[] => Array.from({ length: count }, () => 'k');
    expect(run('MGET', ...keysOf(257)).reply).toBe(
      '-ERR one reply has at most 536870912 bytes of values, and these have 538968064 or more\r\n',
    );
    expect(run('EXISTS', ...keysOf(257)).reply).toBe(':257\r\n');
  });

  it('on many elements runs in time slices', SLOW, () => {
    const run = runner();
    const members = Array.from({ length: 20_000 }, (_, i) => `m${i}`);
    for (const [command, reply] of [
      [['SADD', 's', ...members], ':20000'],
      [['HSET', 'h', ...members.flatMap(member => [member, 'v'])], ':20000'],
      [['SMEMBERS', 's'], '*20000'],
      [['HGETALL', 'h'], '*40000'],
      [['SUNION', 's', 'none'], '*20000'],
      [['SINTER', 's', 's'], '*20000'],
      [['SDIFFSTORE', 'to', 's', 'none'], ':20000'],
      [['SRANDMEMBER', 's', '-20000'], '*20000'],
      [['SPOP', 's', '15000'], '*15000'],
      [['HDEL', 'h', ...members], ':20000'],
    ] as const) {
      const { reply: replied, turns } = run(...command);
      expect([command[0], replied.slice(0, replied.indexOf('\r\n'))]).toEqual([command[0], reply]);
      expect(turns, command[0]).toBeGreaterThanOrEqual(15);
    }
  });

  it('that reads very many elements goes through the log, where it runs in time slices', () => {
    const machine = testMachine();
    const run = runner(machine);
    const read = (...args: readonly string[]) => {
      const commands = [args.map(argument => Buffer.from(argument))];
      return machine.read(
        [{ protocol: 2, isRead: true, commands, watched: undefined }],
        { nowMs: 2_000, expiresKeys: false },
        NEWEST_VERSION,
      );
    };
    run('SADD', 's', ...Array.from({ length: 10_000 }, (_, i) => `${i}`));
    expect(String(runAllSteps(read('SMEMBERS', 's')!)[0]).slice(0, 6)).toBe('*10000');
    run('SADD', 's', 'x');
    expect(read('SMEMBERS', 's')).toBeUndefined();
    expect(String(runAllSteps(read('SCARD', 's')!)[0])).toBe(':10001\r\n');
  });

  it('is refused when its elements would be longer than any value', () => {
    const run = runner();
    run('HSET', 'h', 'field', 'x'.repeat(3 << 20));
    const refusal = /^-ERR one reply has at most 536870912 bytes of values, and these have \d+ or more\r\n$/;
    expect(run('HMGET', 'h', ...Array.from({ length: 171 }, () => 'field')).reply).toMatch(refusal);
    expect(run('HRANDFIELD', 'h', '-171', 'WITHVALUES').reply).toMatch(refusal);
    expect(run('HRANDFIELD', 'h', '-2').reply).toBe(`*2\r\n${'$5\r\nfield\r\n'.repeat(2)}`);
  });

  it('that reads waits for the next batch when the replies before it are long', SLOW, () => {
    const machine = testMachine();
    runner(machine)('SET', 'k', 'x'.repeat(30 << 20));
    const get = { protocol: 2, isRead: true, commands: [[Buffer.from('GET'), Buffer.from('k')]], watched: undefined };
    const joining = machine.read(
      Array<Request>(5).fill(get as Request),
      { nowMs: 2_000, expiresKeys: false },
      NEWEST_VERSION,
    )!;
    // The values are copied in time slices, during which other requests run.
    expect(joining.next().done).toBe(false);
    runner(machine)('SETRANGE', 'k', '0', 'changed');
    const replies = runAllSteps(joining);
    expect(replies[0]!.toString('latin1', 0, 13)).toBe(`$${30 << 20}\r\nxx`);
    expect(replies.map(({ length }) => length > 0)).toEqual([true, true, true, false, false]);
  });

  it('gives a script its error, also when that comes after the first time slice', () => {
    const run = runner();
    // KEYS goes from slot to slot. In the first ones the pattern is quick.
    const tags = Array.from({ length: 100 }, (_, i) => `{${i}}`).toSorted(
      (a, b) => slotOf(Buffer.from(a)) - slotOf(Buffer.from(b)),
    );
    for (let i = 0; i < 2_000; i++) run('SET', `${tags[i % 50]}${i}`, 'v');
    run('SET', `${tags[99]}${'a'.repeat(100_000)}`, 'v');
    const pattern = `*${'a'.repeat(1_000)}b`;
    const caught = `return redis.pcall('KEYS', ARGV[1]).err`;
    expect(run('EVAL', caught, '0', pattern)).toMatchObject({ reply: expect.stringMatching(/ERR the pattern takes/) });
    const raised = `return redis.call('KEYS', ARGV[1])`;
    expect(run('EVAL', raised, '0', pattern).reply).toMatch(/^-ERR the pattern takes too long/);
  });

  it('is refused where it would take more memory than there is, whatever came in the same entry', SLOW, () => {
    const nodes = threeStrong({ ...STRONG, maxMemoryBytes: 1_000_000 });
    const client = new StrongClient(nodes, 'n1');
    for (let i = 0; i < 20; i++) client.send(`SETRANGE k${i} 400000 x`);
    nodes.advance(1_000);
    expect(client.replies().match(/:400001/g)).toHaveLength(2);
    expect(client.call('COPY k0 k9')).toMatch(/^-OOM /);
    expect(client.call('DEL k0')).toBe(':1\r\n');
    expect(client.call('COPY k1 k9')).toBe(':1\r\n');
  });

  it('records no disk changes on a node without a disk, however many scripts clients send', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    for (let i = 0; i < 20; i++) expect(client.call(['EVAL', `return ${i}`, '0'])).toBe(`:${i}\r\n`);
    for (const { cluster } of nodes.nodes.values()) {
      const { scripts } = (cluster!.databases.get(3) as StrongKeyspace).group.machine.replica;
      expect([[...scripts.all()].length, scripts.unsaved.size]).toEqual([20, 0]);
    }
  });

  it('that writes into a large value leaves existing references to it unchanged', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n2');
    client.call(`SET k ${'a'.repeat(40_000)}`);
    const lines = [
      'APPEND k b',
      'GETRANGE k 39999 -1',
      'SETRANGE k 39999 c',
      'GETRANGE k 39998 -1',
      'SET k2 x',
      'GET k',
    ];
    for (const line of lines) client.send(line);
    for (const line of ['SETRANGE k 0 zz', 'APPEND k d', 'GETRANGE k 0 2', 'STRLEN k']) client.send(line);
    nodes.advance(1_000);
    expect(client.replies()).toBe(
      [
        ':40001\r\n$2\r\nab\r\n:40001\r\n$3\r\nacb\r\n+OK\r\n',
        `$40001\r\n${'a'.repeat(39_999)}cb\r\n`,
        ':40001\r\n:40002\r\n$3\r\nzza\r\n:40002\r\n',
      ].join(''),
    );
  });
});

describe('A value that grows', () => {
  const values = new GrowingValues();
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

  it('keeps its buffer on an append, and existing references see the old value', () => {
    const first = values.extend(Buffer.from('abcdefghij'), 10, 11);
    first.set(Buffer.from('k'), 10);
    values.share();
    const second = values.extend(first, 11, 12);
    second.set(Buffer.from('l'), 11);
    expect(second.buffer).toBe(first.buffer);
    expect([text(first), text(second)]).toEqual(['abcdefghijk', 'abcdefghijkl']);
  });

  it('is copied once when it is shared and modified', () => {
    const shared = values.extend(Buffer.from('abc'), 3, 3);
    values.share();
    const copy = values.extend(shared, 0, 3);
    copy.set(Buffer.from('x'), 0);
    const again = values.extend(copy, 1, 3);
    expect(again.buffer).toBe(copy.buffer);
    expect([text(shared), text(copy)]).toEqual(['abc', 'xbc']);
  });
});

it('The pages of replaced collections are freed even if the replica is never idle', SLOW, () => {
  const machine = testMachine();
  runOn(machine, ['SADD', 'source', ...Array.from({ length: 5_000 }, (_, i) => `member ${i}`)]);
  const sourceBytes = machine.databases.at(0).usedBytes;
  for (let i = 0; i < 20; i++) runOn(machine, ['SUNIONSTORE', 'copy', 'source']);
  expect(machine.databases.at(0).usedBytes).toBeLessThan(4 * sourceBytes);
});
