import { describe, expect, it } from 'vitest';
import { NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';
import { testMachine } from '../../strong/test-machine.ts';

/** Runs commands as entries of the log. @returns the keyspace events, such as `set a`. */
function eventsOf(lines: readonly string[], isReplying = true): readonly string[] {
  const events: string[] = [];
  const machine = testMachine({
    keyspaceEvents: {
      hasCommandEvents: true,
      has: event => event !== 'keymiss',
      publish: (_, key, event) => events.push(`${event} ${key}`),
    },
  });
  lines.forEach((line, i) => {
    const commands = [line.split(' ').map(word => Buffer.from(word))];
    const request = { protocol: 2, isRead: false, commands, watched: undefined } as const;
    const time = { ms: 1_000 * (i + 1), offsetMs: 0 };
    machine.apply({ version: NEWEST_VERSION, time, limitBytes: 0, requests: [request] }, isReplying);
  });
  return events;
}

describe('A command publishes', () => {
  it('its event for each key that it changes, after `new` if the key is new', () => {
    expect(eventsOf(['HMSET h f 1', 'HINCRBY h f 2', 'APPEND a x', 'MSET a 1 b 2'])).toEqual([
      ...['new h', 'hset h', 'hincrby h'],
      ...['new a', 'append a', 'set a', 'new b', 'set b'],
    ]);
  });

  it('the events of Redis for bitmaps', () => {
    const fields = 'BITFIELD b INCRBY u8 0 1 SET u8 8 5';
    expect(eventsOf(['SETBIT b 0 1', 'SETBIT b 0 1', fields, 'BITFIELD b GET u8 0', 'BITOP OR c b'])).toEqual([
      ...['new b', 'setbit b'],
      ...['setbit b', 'new c', 'set c'],
    ]);
    expect(eventsOf(['PFADD h a', 'PFADD h a', 'PFMERGE i h', 'PFCOUNT h'])).toEqual([
      ...['new h', 'pfadd h', 'new i', 'pfadd i'],
    ]);
  });

  it('`del` when a collection has lost its last element', () => {
    expect(eventsOf(['SADD s 1 2', 'SREM s 1', 'SREM s 2'])).toEqual(['new s', 'sadd s', 'srem s', 'srem s', 'del s']);
  });

  it('nothing when it changes nothing', () => {
    expect(eventsOf(['GET a', 'DEL a', 'PERSIST a', 'SREM s 1', 'SINTERSTORE a b c', 'SETRANGE a 0 '])).toEqual([]);
  });

  it('`expired` before it gives the key another value', () => {
    expect(eventsOf(['SET a 1 PX 500', 'SADD a 1'])).toEqual([
      ...['new a', 'set a', 'expire a'],
      ...['expired a', 'new a', 'sadd a'],
    ]);
  });

  it('only on the replica that replies to the client', () => {
    expect(eventsOf(['SET a 1'], false)).toEqual([]);
  });
});
