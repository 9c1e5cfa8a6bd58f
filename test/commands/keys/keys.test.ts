import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { lastOccurrences } from '../../../src/commands/core/distinct-keys.ts';
import { halfSipHash } from '../../../src/lib/half-sip-hash.ts';
import { DetachedValue } from '../../../src/storage/operations/detached-value.ts';
import { NEVER } from '../../../src/storage/records/record.ts';
import { type Client, newClient } from '../../node/linked-nodes.ts';
import { TestSession } from '../../node/test-session.ts';
import { SLOW } from '../../support/long.ts';

/** Records the operations that the client's commands request from now on. */
function watchOperations({ session }: Client): readonly string[] {
  const { keys } = session.context;
  const calls: string[] = [];
  for (const name of ['read', 'readAll', 'set', 'write', 'writeAll'] as const) {
    const operation = keys[name].bind(keys) as (...args: unknown[]) => void;
    keys[name] = (...args: unknown[]) => {
      calls.push(Array.isArray(args[0]) ? `${name} ${args[0].length}` : name);
      operation(...args);
    };
  }
  return calls;
}

describe('a command with keys', () => {
  it('uses the fast path for a plain GET, SET or MSET of one pair', () => {
    const client = newClient();
    const calls = watchOperations(client);
    client.run('SET', 'k', 'v');
    client.run('MSET', 'k', 'w');
    client.run('GET', 'k');
    expect(calls).toEqual(['set', 'set', 'read']);
  });

  it('requests the value only if the reply contains it', () => {
    const client = new TestSession();
    for (const line of ['STRLEN a', 'EXISTS b b', 'TYPE c', 'TTL d']) client.execute(line);
    for (const { operation, complete } of client.begun) {
      expect(operation).toMatchObject({ maxValueBytes: 0 });
      complete({ status: 'read', found: new DetachedValue(5, NEVER, undefined) });
    }
    expect(client.output()).toBe(':5\r\n:2\r\n+string\r\n:-1\r\n');
  });

  it('writes a key that occurs twice only once, with its last value', () => {
    const client = newClient();
    const calls = watchOperations(client);
    expect(client.run('MSET', 'a', '1', 'b', '2', 'a', '3')).toBe('+OK\r\n');
    expect(client.run('DEL', 'a', 'b', 'a', 'c')).toBe(':2\r\n');
    expect(calls).toEqual(['writeAll 2', 'writeAll 3']);
  });

  it('finds the last occurrence of each key like a Map', async () => {
    const key = fc.uint8Array({ maxLength: 2, max: 3 });
    await fc.assert(
      fc.property(fc.array(key, { minLength: 1, maxLength: 20 }), fc.constantFrom<1 | 2>(1, 2), (keys, step) => {
        const args = [Buffer.from('DEL'), ...keys.map(each => Buffer.from(each))];
        const last = new Map<string, number>();
        for (let i = 1; i < args.length; i += step) last.set(args[i]!.toString('hex'), i);
        expect(lastOccurrences(args, step)).toEqual([...last.values()].toSorted((a, b) => a - b));
      }),
    );
  });

  it('finds every key of a command that has enough keys for hash collisions', SLOW, () => {
    const keys = Array.from({ length: 200_000 }, (_, i) => Buffer.from(`key:${i}`));
    const hashes = new Set(keys.map(key => halfSipHash(key, [0, 0])));
    expect(hashes.size).toBeLessThan(keys.length);
    const last = lastOccurrences([Buffer.from('DEL'), keys[0]!, ...keys], 1);
    expect([last.length, last.every((index, i) => index === i + 2)]).toEqual([keys.length, true]);
  });

  it('gives the same reply when the outcome comes after the command has returned', () => {
    const lines = [
      ['SET', 'k', 'v'],
      ['GET', 'k'],
      ['SET', 'k', 'w', 'GET', 'EX', '100'],
      ['TTL', 'k'],
      ['MSET', 'a', '1', 'b', '2'],
      ['MGET', 'a', 'none', 'b'],
      ['EXPIRE', 'a', '-1'],
      ['EXISTS', 'a', 'b'],
      ['DEL', 'a', 'b'],
      ['PERSIST', 'k'],
      ['SET', 'k', 'v', 'NX'],
      ['STRLEN', 'k'],
    ];
    const [atOnce, later] = [newClient(), newClient({ defaultKeyspace: 1 }, 3)];
    for (const line of lines) {
      later.send(line);
      expect(later.received()).toBe('');
      later.nodes.settle();
      expect(later.received()).toBe(atOnce.call(line.join(' ')));
    }
  });

  it('rounds the remaining time to the nearest second, and never below 0', () => {
    const client = newClient();
    client.run('SET', 'k', 'v', 'PX', '10000');
    const left = (afterMs: number) => {
      client.nodes.wallOffsetsMs.set('n1', afterMs);
      return [client.run('PTTL', 'k'), client.run('TTL', 'k')];
    };
    expect(left(0)).toEqual([':10000\r\n', ':10\r\n']);
    expect(left(500)).toEqual([':9500\r\n', ':10\r\n']);
    expect(left(501)).toEqual([':9499\r\n', ':9\r\n']);
    expect(left(9501)).toEqual([':499\r\n', ':0\r\n']);
    expect(left(9999.5)).toEqual([':0\r\n', ':0\r\n']);
    expect(left(10_000)).toEqual([':-2\r\n', ':-2\r\n']);
  });

  it('accepts times up to the end of the safe integers, and returns them exactly', () => {
    const client = newClient();
    client.server.wallMs = () => 0.5;
    expect(client.run('SET', 'k', 'v', 'PXAT', '9007199254740991')).toBe('+OK\r\n');
    expect(client.run('PTTL', 'k')).toBe(':9007199254740990\r\n');
    expect(client.run('SET', 'k', 'v', 'PXAT', '9007199254740992')).toBe(
      "-ERR invalid expire time in 'set' command\r\n",
    );
    expect(client.run('EXPIRE', 'k', '9007199254741')).toBe("-ERR invalid expire time in 'expire' command\r\n");
  });

  it('expires a key at once for a time before 1970, instead of removing its expiry', () => {
    const client = newClient();
    client.run('SET', 'k', 'v');
    const now = client.server.wallMs();
    const write = vi.spyOn(client.session.context.keys, 'write');
    expect(client.run('PEXPIRE', 'k', String(-now))).toBe(':1\r\n');
    expect(write.mock.lastCall![1]).toMatchObject({ atMs: 1 });
    expect(client.run('EXISTS', 'k')).toBe(':0\r\n');
  });
});
