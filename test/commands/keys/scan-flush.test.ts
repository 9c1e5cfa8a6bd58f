import { describe, expect, it } from 'vitest';
import { EVENTUAL, QUORUM } from '../../dynamo/test-network.ts';
import { type Client, newClient } from '../../node/linked-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { words } from '../member-views.ts';

function clientWith(...keys: readonly string[]): Client {
  const client = newClient();
  for (const key of keys) client.run('SET', key, 'v');
  return client;
}

describe('SCAN', () => {
  it('returns a page of keys and a cursor, and 0 at the end', () => {
    const client = clientWith('a', 'b', 'c');
    const [cursor, ...first] = words(client.run('SCAN', '0', 'COUNT', '2'));
    const [end, ...second] = words(client.run('SCAN', cursor!, 'COUNT', '2'));
    expect([first.length, end, [...first, ...second].sort()]).toEqual([2, '0', ['a', 'b', 'c']]);
  });

  it('ends with a cursor that no SCAN has returned', () => {
    expect(clientWith('a').run('SCAN', '18446744073709551615')).toBe('*2\r\n$1\r\n0\r\n*0\r\n');
  });

  it('reports what is missing if it cannot list all keys', () => {
    const client = newClient();
    const failure = { unavailable: '1 of 2 replicas have answered' };
    client.server.listKeys = (_db, _from, _limit, done) => done(failure);
    client.server.countKeys = (_db, done) => done(failure);
    for (const command of [['SCAN', '0'], ['KEYS', '*'], ['RANDOMKEY'], ['DBSIZE']])
      expect(client.run(...command)).toBe('-UNAVAILABLE 1 of 2 replicas have answered\r\n');
  });
});

it('COMMAND does not send cluster clients to every node for what one node knows', () => {
  const about = newClient().run('COMMAND', 'INFO', 'SCAN', 'KEYS', 'RANDOMKEY', 'DBSIZE', 'FLUSHDB', 'FLUSHALL');
  expect(about).toContain('nondeterministic_output');
  expect(about).not.toContain('request_policy');
});

it.each([
  [[undefined, 'BUSY b'], /^-PARTIAL .*: BUSY b/],
  [['LOADING a', undefined], /^-PARTIAL .*: LOADING a/],
  [['LOADING a', 'INDETERMINATE b'], /^-PARTIAL .*: LOADING a/],
  [['LOADING a', 'BUSY b'], /^-LOADING a/],
  [[undefined, undefined], /^\+OK/],
])('FLUSHALL of keyspaces with the errors %j replies %s', (errors, reply) => {
  const client = newClient({ keyspaces: [EVENTUAL, QUORUM] });
  client.server.flushKeyspace = (db, done) => done(errors[db]);
  expect(client.run('FLUSHALL')).toMatch(reply);
});

describe('KEYS', () => {
  it('puts the pages together', () => {
    const names = Array.from({ length: 2500 }, (_, i) => `key:${i}`);
    const client = clientWith(...names);
    expect(
      client
        .run('KEYS', '*')
        .match(/key:\d+/g)!
        .sort(),
    ).toEqual(names.sort());
    expect(client.run('KEYS', 'key:24?9').match(/key:\d+/g)).toHaveLength(10);
  });

  it('refuses a reply above the limit', () => {
    const client = clientWith('aaaa', 'bbbb');
    Object.assign(client.server, { maxReplyBytes: 7 });
    expect(client.run('KEYS', '*')).toBe('-ERR one reply has at most 7 bytes of keys: use SCAN\r\n');
    expect(client.run('KEYS', 'a*')).toBe('*1\r\n$4\r\naaaa\r\n');
  });

  it.each(['*[0-4]', '*4*', '*[0-9a-z_]:and:a:long:literal:tail:4'])(
    'matches %s against many long keys',
    SLOW,
    pattern => {
      const keys = Array.from({ length: 100 }, (_, i) => `${i % 4}${i >> 2}`.padEnd(50_000, '.').replace('4', '_'));
      const client = clientWith(...keys, 'x:and:a:long:literal:tail:4');
      expect(client.run('KEYS', pattern)).toBe('*1\r\n$27\r\nx:and:a:long:literal:tail:4\r\n');
    },
  );

  it('aborts a pattern that takes too long', () => {
    const client = clientWith('a'.repeat(100_000));
    const pattern = `*${'a'.repeat(1000)}b`;
    expect(client.run('KEYS', pattern)).toBe('-ERR the pattern takes too long to match: use fewer wildcards\r\n');
    expect(client.run('SCAN', '0', 'MATCH', pattern)).toMatch(/^-ERR the pattern takes too long/);
    expect(client.run('KEYS', '*a*a*a*a').length).toBeGreaterThan(100_000);
  });
});

describe('RANDOMKEY', () => {
  it('returns a key after a random scan position, or wraps around to the start', () => {
    expect(clientWith('a').run('RANDOMKEY')).toBe('$1\r\na\r\n');
  });
});
