import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { PACKED, PLAIN } from '../../src/protocol/rdb/encodings.ts';
import { compress } from '../../src/protocol/rdb/lzf.ts';
import { Payload } from '../../src/protocol/rdb/payload.ts';
import { RdbOutput } from '../../src/protocol/rdb/rdb-output.ts';
import { StreamOutput } from '../../src/protocol/rdb/stream-output.ts';
import { ENCODING } from '../../src/protocol/rdb/value-output.ts';
import { type LogVersion, NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { SLOW } from '../support/long.ts';
import { testMachine } from './test-machine.ts';

type Words = readonly (string | Buffer)[];

/** A replica of a strong keyspace. */
class Replica {
  readonly #machine = testMachine();
  #ms = 0;
  version: LogVersion = NEWEST_VERSION;

  /** Runs a command as an entry of the log. @returns its reply. */
  run(...words: Words): Buffer {
    const commands = [words.map(word => Buffer.from(word))];
    const request = { protocol: 2, isRead: false, commands, watched: undefined } as const;
    const time = { ms: ++this.#ms, offsetMs: 0 };
    let replies = this.#machine.apply({ version: this.version, time, limitBytes: 0, requests: [request] }, true);
    while (replies === undefined) replies = this.#machine.resume();
    return Buffer.from(replies[0]!);
  }

  dump(key: string): Buffer {
    const reply = this.run('DUMP', key);
    return reply.subarray(reply.indexOf('\r\n') + 2, -2);
  }
}

const word = fc.oneof(
  fc.uint8Array({ maxLength: 80 }).map(Buffer.from),
  fc.integer().map(value => Buffer.from(`${value}`)),
);
const words = fc.array(word, { minLength: 1, maxLength: 40 });
const pairs = fc.array(fc.tuple(word, word), { minLength: 1, maxLength: 40 });
const scores = fc.array(fc.tuple(fc.double({ noNaN: true }), word), { minLength: 1, maxLength: 40 });

/** Commands that give `k` a value. */
const value: fc.Arbitrary<readonly Words[]> = fc.oneof(
  word.map(text => [['SET', 'k', text]]),
  words.map(items => [['RPUSH', 'k', ...items]]),
  words.map(members => [['SADD', 'k', ...members]]),
  fc.array(fc.integer(), { minLength: 1, maxLength: 40 }).map(members => [['SADD', 'k', ...members.map(String)]]),
  pairs.map(fields => [['HSET', 'k', ...fields.flat()]]),
  scores.map(members => [
    ['ZADD', 'k', ...members.flatMap(([score, member]) => [String(score).replace('Infinity', 'inf'), member])],
  ]),
  fc
    .array(pairs, { minLength: 1, maxLength: 5 })
    .map(entries => entries.map((entry, i) => ['XADD', 'k', `${i + 1}-1`, ...entry.flat()])),
);

it('RESTORE recreates a key from the DUMP of another', SLOW, async () => {
  const replica = new Replica();
  await fc.assert(
    fc.property(value, commands => {
      replica.run('DEL', 'k', 'copy');
      for (const command of commands) replica.run(...command);
      const payload = replica.dump('k');
      expect(replica.run('RESTORE', 'copy', '0', payload).toString()).toBe('+OK\r\n');
      expect(replica.dump('copy').equals(payload)).toBe(true);
    }),
    { numRuns: 300 },
  );
});

it('RESTORE refuses damaged payloads, also with a valid checksum, and the key keeps its value', SLOW, async () => {
  const replica = new Replica();
  const flips = fc.array(fc.tuple(fc.nat(), fc.integer({ min: 1, max: 255 })), { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(value, flips, (commands, flipped) => {
      replica.run('DEL', 'k', 'copy');
      for (const command of commands) replica.run(...command);
      const before = replica.dump('k');
      const damaged = Buffer.from(before);
      for (const [at, bits] of flipped) damaged[at % damaged.length]! ^= bits;
      if (!damaged.equals(before))
        expect(replica.run('RESTORE', 'k', '0', damaged, 'REPLACE').toString()).toBe(
          '-ERR DUMP payload version or checksum are wrong\r\n',
        );
      const sealed = Payload.of(damaged[0]!, [damaged.subarray(1, -10)]);
      sealed.addBlocks(0, sealed.blocks);
      const reply = replica.run('RESTORE', 'k', '0', sealed.seal(), 'REPLACE').toString();
      if (reply !== '+OK\r\n') {
        // Damage can also make it the value of an unknown module.
        expect(reply).toMatch(/^-ERR Bad data format(: .* is not supported)?\r\n$/);
        expect(replica.dump('k').equals(before)).toBe(true);
      }
    }),
    { numRuns: 500 },
  );
});

it('RESTORE reads the payloads of Redis 8.8 and Valkey 9 from log version 3 on, and names what it does not know', () => {
  const replica = new Replica();
  const restore = (hex: string, version: number): string => {
    const payload = Payload.containing([Buffer.from(hex, 'hex')], version);
    payload.addBlocks(0, payload.blocks);
    return replica.run('RESTORE', 'k', '0', payload.seal(), 'REPLACE').toString().trim();
  };
  const string = '000176';
  // What Redis 8.8 dumps after `XADD k 1-1 n 1`.
  const stream =
    '1b0110000000000000000100000000000000011c1c0000000a00010100010101816e02000102010001000101010401ff01010101010000010040644064000000';
  replica.version = 2;
  expect([restore(string, 14), restore(stream, 12)]).toEqual([
    '-ERR DUMP payload version or checksum are wrong',
    '-ERR Bad data format',
  ]);
  replica.version = 3;
  expect([restore(string, 14), restore(string, 80), restore(stream, 14)]).toEqual(['+OK', '+OK', '+OK']);
  expect(replica.run('XLEN', 'k').toString()).toBe(':1\r\n');
  expect(restore(string, 15)).toMatch(/^-ERR DUMP payload version or checksum are wrong: RDB version 15 is unknown/);
  expect(restore(stream, 80)).toBe('-ERR Bad data format: value type 27 is not supported');
});

it('RESTORE refuses a stream with a time that no reply could have', () => {
  const replica = new Replica();
  const restore = (seenMs: number, deliveredMs: number): string => {
    const output = new StreamOutput();
    output.addEntry(1n, [Buffer.from('a'), Buffer.from('1')]);
    output.setState({ length: 1n, lastId: 1n, maxDeletedId: 0n, entriesAdded: 1n }, 1n, 1);
    output.addGroup(Buffer.from('group'), 1n, 1n, 1);
    output.addPending(1n, deliveredMs, 1n);
    output.addConsumerCount(1);
    output.addConsumer(Buffer.from('consumer'), seenMs, 1);
    output.addPendingId(1n);
    const payload = Payload.of(ENCODING.stream, output.finish());
    payload.addBlocks(0, payload.blocks);
    return replica.run('RESTORE', 'k', '0', payload.seal(), 'REPLACE').toString();
  };
  expect(restore(5, 5)).toBe('+OK\r\n');
  expect(restore(2 ** 53, 5)).toBe('-ERR Bad data format\r\n');
  expect(restore(5, 2 ** 53)).toBe('-ERR Bad data format\r\n');
});

it('RESTORE refuses a compressed string that would keep the voters busy', () => {
  const output = new RdbOutput();
  const compressed = compress(Buffer.alloc(17 << 20))!;
  output.u8(0xc3);
  output.count(compressed.length);
  output.count(17 << 20);
  output.raw(compressed);
  const payload = Payload.of(ENCODING.string, [output.view()]);
  payload.addBlocks(0, payload.blocks);
  expect(new Replica().run('RESTORE', 'k', '0', payload.seal()).toString()).toBe(
    '-ERR a string has at most 16 MiB, and not 17825792 bytes\r\n',
  );
});

it.each([false, true])(
  'RESTORE treats a length that exceeds its payload as corruption (compressed: %s)',
  isCompressed => {
    const output = new RdbOutput();
    if (isCompressed) output.raw(Buffer.from([0xc3, 2]));
    output.count(17 << 20);
    output.raw(Buffer.from([0, 0]));
    const payload = Payload.of(ENCODING.string, [output.view()]);
    payload.addBlocks(0, payload.blocks);
    expect(new Replica().run('RESTORE', 'k', '0', payload.seal()).toString()).toBe('-ERR Bad data format\r\n');
  },
);

it('a large value is dumped and restored in time slices', SLOW, () => {
  const replica = new Replica();
  for (let from = 0; from < 30_000; from += 1_000)
    replica.run('HSET', 'k', ...Array.from({ length: 2_000 }, (_, i) => `${from * 2 + i}`));
  const payload = replica.dump('k');
  expect(replica.run('RESTORE', 'copy', '0', payload).toString()).toBe('+OK\r\n');
  expect(replica.run('HLEN', 'copy').toString()).toBe(':30000\r\n');
});

it('entries before log version 7 read and write only padded backlens', () => {
  const [old, current] = [new Replica(), new Replica()];
  old.version = 6;
  for (const replica of [old, current]) {
    replica.run('RPUSH', 'list', 'x'.repeat(16_378));
    replica.run('XADD', 'stream', 'IDMP', 'producer', '1', '*', 'f', 'x'.repeat(16_378));
  }
  const restore = (from: Replica, to: Replica) => `${to.run('RESTORE', 'copy', '0', from.dump('stream'), 'REPLACE')}`;
  expect([restore(old, old), restore(old, current), restore(current, current)]).toEqual(Array(3).fill('+OK\r\n'));
  expect(restore(current, old)).toBe('-ERR Bad data format\r\n');
  expect([old.dump('list')[2], current.dump('list')[2]]).toEqual([PACKED, PLAIN]);
});
