import { afterEach, describe, expect, it, vi } from 'vitest';
import { GroupVersion } from '../../src/strong/member/group-version.ts';
import type { Nodes } from '../node/test-nodes.ts';
import { StrongClient, threeStrong } from './strong-nodes.ts';

afterEach(() => void vi.restoreAllMocks());

/** Three voters after their first entry. With version 2 they write the log that Coterie 0.3.0 would. */
function inLogVersion(version: 2 | 3): { readonly nodes: Nodes; readonly client: StrongClient } {
  vi.restoreAllMocks();
  if (version === 2) {
    vi.spyOn(GroupVersion.prototype, 'known', 'get').mockReturnValue(2);
    vi.spyOn(GroupVersion.prototype, 'canRise', 'get').mockReturnValue(false);
    vi.spyOn(GroupVersion.prototype, 'next', 'get').mockReturnValue(2);
  }
  const nodes = threeStrong();
  const client = new StrongClient(nodes, 'n1');
  for (const line of ['ZADD z 0.1 a', 'RPUSH l a', 'XADD s 5-1 f v', 'XGROUP CREATE s g $']) client.call(line);
  return { nodes, client };
}

const script = (source: string): string[] => ['EVAL', source, '0'];
const words = (reply: string): string =>
  reply
    .replaceAll(/[$*]\d+\r\n/g, '')
    .replaceAll('\r\n', ' ')
    .trim();

/** A command, and parts of its replies in the log versions 2 and 3. Earlier commands affect later ones. */
const CHANGES: readonly (readonly [string | string[], string, string])[] = [
  ['ZSCORE z a', '0.10000000000000001', '0.1'],
  ['ZSCAN z 0', '0 a 0.10000000000000001', '0 a 0.1'],
  [script("return redis.pcall('ZRANK', 'z', 'a', 'WITHSCORE')"), '-ERR Wrong number of args', ':0 0.1'],
  [script("return redis.pcall('BLPOP', 'l', 0)"), '-ERR This Redis command is not allowed', 'l a'],
  [script("return redis.pcall('WAITAOF', 0, 0, 0)"), '-ERR Unknown Redis command', '-ERR This Redis command is not'],
  [script("return redis.pcall('SELECT', 3)"), '-ERR This Redis command is not allowed', '+OK'],
  [script("return redis.acl_check_cmd('MODULE', 'LIST')"), '-ERR Invalid command', ':1'],
  [script("return redis.call('ECHO', 0.1)"), '0.10000000000000001', '0.1'],
  [script('return {double = 1e-7}'), '9.9999999999999995e-08', '1e-7'],
  [script('return redis.REDIS_VERSION'), '7.0.15', '8.8.0'],
  ['LPOS l a RANK -9223372036854775808', '$-1', '-ERR value is out of range,'],
  ['BLPOP l 1e100', '-ERR timeout is negative', '-ERR timeout is out of range'],
  ['XREAD BLOCK 9223372036854775807 STREAMS s 0', 's 5-1 f v', '-ERR timeout is out of range'],
  ['XREAD STREAMS s t 0', '-ERR Unbalanced XREAD', "-ERR Unbalanced 'xread'"],
  ['XREADGROUP GROUP g reader STREAMS s >', '*-1', '*-1'],
  ['XGROUP CREATECONSUMER s g reader', ':1', ':0'],
  ['XAUTOCLAIM s g claimer 0 0', '0-0', '0-0'],
  ['XGROUP CREATECONSUMER s g claimer', ':1', ':0'],
  ['XDEL s 5-1', ':1', ':1'],
  ['XSETID s 4-1', '+OK', '-ERR The ID specified in XSETID is smaller than current'],
];

describe('Commands that Redis 7.2 has changed', () => {
  it.each([2, 3] as const)('keep the meaning of log version %d', version => {
    const { client } = inLogVersion(version);
    for (const [command, inSecond, inThird] of CHANGES) {
      const expected = version === 2 ? inSecond : inThird;
      expect(`${words(client.call(command))} `.slice(0, expected.length + 1), `${command}`).toBe(`${expected} `);
    }
  });

  it.each([
    [2, "-ERR The user executing the script can't run this command"],
    [3, "-ERR ACL failure in script: User ann has no permissions to run the 'get' command"],
  ] as const)('deny a command in a script with the text of log version %d', (version, error) => {
    const { client } = inLogVersion(version);
    client.call('ACL SETUSER ann on nopass ~* +@all -get');
    client.call('AUTH ann x');
    expect(client.call(script("return redis.pcall('GET', 'k')"))).toContain(error);
  });

  it('have their new meaning in a read that precedes the first write to an old store', () => {
    const { client } = inLogVersion(2);
    vi.restoreAllMocks();
    expect(words(client.call('ZRANK z a WITHSCORE'))).toBe(':0 0.1');
  });

  it('check the database that COPY names only from log version 3 on', () => {
    const errors = ([2, 3] as const).map(version => {
      const { client } = inLogVersion(version);
      client.call('ACL SETUSER ann on nopass ~* +@all db=3');
      client.call('AUTH ann x');
      return client.call(script("return redis.pcall('COPY', 's', 't', 'DB', 4)"));
    });
    expect(errors).toEqual([expect.not.stringMatching(/access database/), expect.stringMatching(/access database 4/)]);
  });
});

describe('A consumer of a stream', () => {
  const timesOf = (client: StrongClient): number[] =>
    Array.from(client.call('XINFO CONSUMERS s g').matchAll(/(?:idle|inactive)\r\n:(-?\d+)/g), ([, ms]) => Number(ms));

  it('is seen whenever it reads, and active only when it gets an entry', () => {
    const { nodes, client } = inLogVersion(3);
    client.call('XREADGROUP GROUP g c STREAMS s >');
    expect(timesOf(client)[1]).toBe(-1);
    client.call('XADD s 6-1 f v');
    client.call('XREADGROUP GROUP g c STREAMS s >');
    nodes.advance(3_000);
    client.call('XREADGROUP GROUP g c STREAMS s >');
    const [idleMs, inactiveMs] = timesOf(client);
    expect(inactiveMs! - idleMs!).toBe(3_200);
  });

  it.each(['0', '1'])('is created by a read with BLOCK %s that gets nothing', blockMs => {
    const { nodes, client } = inLogVersion(3);
    new StrongClient(nodes, 'n2').call(`XREADGROUP GROUP g c BLOCK ${blockMs} STREAMS s >`);
    expect(words(client.call('XINFO CONSUMERS s g'))).toMatch(/^name c pending :0 idle :\d+ inactive :-1$/);
  });

  it('of log version 2 counts as active when it was last seen', () => {
    const { client } = inLogVersion(2);
    client.call('XGROUP CREATECONSUMER s g c');
    expect(timesOf(client)).toHaveLength(1);
    vi.restoreAllMocks();
    client.call('SET k v');
    const [idleMs, inactiveMs] = timesOf(client);
    expect(idleMs).toBeGreaterThan(0);
    expect(inactiveMs).toBe(idleMs);
  });
});
