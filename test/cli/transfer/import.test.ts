import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { Crc64 } from '../../../src/protocol/rdb/crc64.ts';
import { RdbOutput } from '../../../src/protocol/rdb/rdb-output.ts';
import { ENCODING, ListOutput } from '../../../src/protocol/rdb/value-output.ts';
import { SLOW } from '../../support/long.ts';
import { coterie, failure } from '../coterie-process.ts';
import { FakeCluster, fields } from '../fake-cluster.ts';
import { temporaryDir } from '../server-process.ts';

const HEADER = 'REDIS0012';
const END = 255;

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await FakeCluster.start();
  cluster.keyspaces.push(fields({ db: '3', name: 'strong', policy: 'strong' }));
});

/** An RDB file with its checksum. */
function fileOf(write: (output: RdbOutput) => void, header = HEADER): Buffer {
  const output = new RdbOutput();
  output.raw(Buffer.from(header));
  write(output);
  output.u8(END);
  const checksum = new Crc64();
  checksum.add(output.view());
  return Buffer.concat([output.view(), checksum.value]);
}

function addString(output: RdbOutput, key: string, value: string): void {
  output.u8(ENCODING.string);
  output.string(Buffer.from(key));
  output.string(Buffer.from(value));
}

function addList(output: RdbOutput, key: string, ...items: readonly Uint8Array[]): void {
  const list = new ListOutput(true);
  for (const item of items) list.add(item);
  output.u8(ENCODING.list);
  output.string(Buffer.from(key));
  for (const chunk of list.finish()) output.raw(chunk);
}

function importing(...args: readonly string[]): ReturnType<typeof coterie> {
  return coterie(['import', '-p', cluster.port, ...args]);
}

function importingBytes(bytes: Buffer, ...args: readonly string[]): ReturnType<typeof importing> {
  const path = join(temporaryDir(), 'dump.rdb');
  writeFileSync(path, bytes);
  return importing(path, ...args);
}

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
/** A module type ID: the encoded name above a 10-bit version. */
const moduleType = (name: string) =>
  [...name].reduce((id, letter) => (id << 6n) | BigInt(LETTERS.indexOf(letter)), 0n) << 10n;

/** What a module stores: an integer, a float, a double, a string, and the end. */
function addModuleParts(output: RdbOutput): void {
  for (const part of [[1, 5], [3, 0, 0, 0, 0], [4, 0, 0, 0, 0, 0, 0, 0, 0], [5, 1, 97], [0]])
    output.raw(Buffer.of(...part));
}

describe('An RDB file', () => {
  it('may contain unsupported data, which is skipped, counted and reported', SLOW, async () => {
    const file = fileOf(output => {
      output.u8(247);
      output.count(moduleType('search-ix'));
      output.raw(Buffer.of(2, 1));
      addModuleParts(output);
      output.raw(Buffer.of(254, 0, 251, 9, 1, 244, 1, 2, 3, 248, 7, 249, 200));
      addString(output, 'a', '1');
      for (const key of ['doc:1', 'doc:2']) {
        output.u8(7);
        output.string(Buffer.from(key));
        output.count(moduleType('TSDB-TYPE'));
        addModuleParts(output);
      }
      addString(output, 'k'.repeat(600_000), '1');
      addList(output, 'empty');
      output.u8(253);
      output.littleEndian(1, 4);
      addString(output, 'expired', '1');
      addString(output, 'last', '2');
    });
    const { status, stdout, stderr } = await importingBytes(file);
    expect({ status, stdout }).toEqual({
      status: 1,
      stdout: 'keyspace 3 (strong): 2 keys\nleft out: 1 expired, 1 empty\n',
    });
    expect(stderr.split('\n')).toEqual([
      'coterie: not imported: 1 auxiliary records of modules, such as "search-ix"',
      'coterie: not imported: 2 values of the module type TSDB-TYPE, such as "doc:1"',
      `coterie: not imported: 1 keys with a name of more than 512 KiB, such as "${'k'.repeat(60)}"`,
      '',
    ]);
    expect([...cluster.held]).toEqual([
      ['3/a', ['1']],
      ['3/last', ['2']],
    ]);
  });

  it('may contain a string too long for one command, which is appended in at least three chunks', SLOW, async () => {
    const file = fileOf(output => addString(output, 'long', 'x'.repeat(40 << 20)));
    cluster.answer = ([command]) => (command === 'STRLEN' ? `:${40 << 20}\r\n` : undefined);
    expect(await importingBytes(file)).toMatchObject({ status: 0, stderr: '' });
    const chunks = cluster.requests
      .filter(([command]) => command === 'APPEND')
      .map(([, , chunk]) => chunk!.length >> 20);
    expect(chunks).toEqual([13, 13, 13]);
  });

  const SMALL = fileOf(output => {
    output.raw(Buffer.of(254, 0));
    addString(output, 'a', 'text that repeats itself, text that repeats itself');
    addList(output, 'list', Buffer.from('x'), Buffer.from('2'));
    addString(output, 'b', '5');
  });

  it('that is truncated at any point fails with the offset', SLOW, async () => {
    for (let length = 0; length < SMALL.length; length++) {
      const { status, stderr } = await importingBytes(SMALL.subarray(0, length));
      expect({ length, status }).toEqual({ length, status: 1 });
      expect(stderr).toMatch(
        /^coterie: .*dump\.rdb cannot be read from byte \d+ on: it ends too early(?:; imported before that: .*)?\n$/,
      );
    }
  });

  it('that is corrupt is never accepted as intact', SLOW, async () => {
    const random = new SeededRandom(1);
    for (let run = 0; run < 100; run++) {
      const damaged = Buffer.from(SMALL);
      damaged[random.uint32() % SMALL.length]! ^= 1 + (random.uint32() % 255);
      const { status, stderr } = await importingBytes(damaged);
      expect(status).toBe(1);
      expect(stderr).toMatch(/^coterie: .*\n$/);
    }
  });

  it('without a checksum is accepted unchecked', SLOW, async () => {
    const file = Buffer.from(SMALL).fill(0, SMALL.length - 8);
    expect(await importingBytes(file)).toMatchObject({ status: 0, stderr: '' });
  });
});

describe('A file of a later server', () => {
  it('is read past the streams and arrays of Redis 8.8, and reports what Coterie lacks', async () => {
    const fileWith = (...producers: number[]) =>
      fileOf(output => {
        // The type, the key, no entries, the state, no groups, and the producers between their limits and statistics.
        output.raw(Buffer.of(27, 1, 120, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 60, 60, ...producers, 0, 0));
        // An array with a position for insertions, a string and an integer.
        if (producers[0] !== 0) output.raw(Buffer.of(28, 1, 121, 2, 1, 0, 0, 3, 1, 120, 5, 1, 7, 0, 0, 0, 0, 0, 0, 0));
        addString(output, 'a', '1');
      }, 'REDIS0014');
    expect(await importingBytes(fileWith(0))).toMatchObject({ status: 0, stdout: expect.stringContaining(': 2 keys') });
    // One producer `p` with one message `i` in the entry 5-0.
    expect(await importingBytes(fileWith(1, 1, 112, 1, 1, 105, 5, 0))).toMatchObject({
      status: 1,
      stdout: expect.stringContaining(': 2 keys'),
      stderr: 'coterie: not imported: 1 arrays, such as "y"\n',
    });
  });

  it('is read past the metadata that modules attach to keys since Redis 8.6', async () => {
    const file = fileOf(output => {
      output.raw(Buffer.of(243, 2));
      for (const spec of ['one!', 'two!']) {
        output.raw(Buffer.from(spec));
        addModuleParts(output);
      }
      addString(output, 'a', '1');
      addString(output, 'b', '2');
    }, 'REDIS0013');
    expect(await importingBytes(file)).toMatchObject({
      status: 1,
      stdout: expect.stringContaining(': 2 keys'),
      stderr: 'coterie: not imported: 1 sets of metadata that modules attach to keys, such as "a"\n',
    });
  });

  it('is refused if Valkey has saved it while slots were moving to it', async () => {
    expect(await importingBytes(fileOf(output => output.raw(Buffer.of(243, 1, 106, 0)), 'VALKEY080'))).toMatchObject(
      failure('saved during a slot migration'),
    );
  });

  it('has its version named if that is unknown and cannot be read', async () => {
    const { status, stderr } = await importingBytes(fileOf(output => output.raw(Buffer.of(99, 60)), 'REDIS0016'));
    expect(status).toBe(1);
    expect(stderr).toContain(
      'its RDB version 16 is unknown (unknown opcode or value type 99); this release reads Redis up to 8.10',
    );
  });

  it('is read from Valkey 9, up to a type that is unknown here', async () => {
    const file = fileOf(output => addString(output, 'a', '1'), 'VALKEY080');
    expect(await importingBytes(file)).toMatchObject({ status: 0, stderr: '' });
    expect(await importingBytes(fileOf(output => output.raw(Buffer.of(23, 1, 104, 0)), 'VALKEY080'))).toMatchObject(
      failure("Valkey's value type 23"),
    );
  });
});

describe('An append-only file', () => {
  const COMMAND = '*2\r\n$3\r\nDEL\r\n$1\r\na\r\n';
  const SNAPSHOT = fileOf(output => addString(output, 'a', '1'));
  const BASE = fileOf(output => {
    output.u8(250);
    for (const word of ['aof-base', '1']) output.string(Buffer.from(word));
    addString(output, 'a', '1');
  });

  it('with commands after its snapshot fails, and reports what was imported', async () => {
    const { status, stderr } = await importingBytes(Buffer.concat([SNAPSHOT, Buffer.from(COMMAND)]));
    expect(status).toBe(1);
    expect(stderr).toContain(`continues after byte ${SNAPSHOT.length}, as an append-only file does`);
    expect(stderr).toContain('imported before that: keyspace 3 (strong): 1 keys');
  });

  it('is not confused with the delimiter that redis-cli leaves in a pipe', async () => {
    const piped = Buffer.concat([SNAPSHOT, Buffer.from('0a'.repeat(20))]);
    expect(await importingBytes(piped)).toMatchObject({ status: 0, stderr: '' });
  });

  it.each([
    ['appendonly.aof.1.base.rdb', COMMAND, 1, BASE],
    ['appendonly.aof.1.base.rdb', COMMAND, 1, SNAPSHOT],
    ['copy.rdb', undefined, 1, BASE],
    ['appendonly.aof.1.base.rdb', '', 0, BASE],
  ])('in parts: %s with the increment %j exits with %i', async (name, increment, expected, bytes) => {
    const parts = temporaryDir();
    writeFileSync(join(parts, name), bytes);
    if (increment !== undefined) writeFileSync(join(parts, 'appendonly.aof.1.incr.aof'), increment);
    const { status, stderr } = await importing(join(parts, name));
    expect([status, stderr.includes('lacks the later writes')]).toEqual([expected, expected === 1]);
    expect(cluster.held.size).toBe(1 - expected);
  });

  it('that Redis 7 has taken over from an earlier version is not imported without its increments', async () => {
    const path = join(temporaryDir(), 'appendonly.aof');
    writeFileSync(path, SNAPSHOT);
    writeFileSync(`${path}.1.incr.aof`, COMMAND);
    writeFileSync(
      `${path}.manifest`,
      'file appendonly.aof seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n',
    );
    expect(await importing(path)).toMatchObject(failure('is one part of an append-only file'));
  });
});

describe('Databases that have keys of the same name', () => {
  const FILE = fileOf(output => {
    for (const db of [0, 1]) {
      output.raw(Buffer.of(254, db));
      for (let i = 0; i < 2_000; i++) addString(output, `key:${db * 1_500 + i}`, `from ${db}`);
    }
  });

  it('keep the first one if they are merged, and the others are reported', async () => {
    expect(await importingBytes(FILE, '--map', '0=3,1=3')).toEqual({
      status: 1,
      stdout: 'keyspace 3 (strong): 3500 keys\nleft out: 0 expired, 0 empty\n',
      stderr:
        'coterie: not imported: 500 keys of database 1 that have the name of a key of database 0, such as "key:1500"\n',
    });
    expect(cluster.held.get('3/key:1999')).toEqual(['from 0']);
  });

  it('keep all if they stay apart', async () => {
    expect(await importingBytes(FILE, '--map', '0=3,1=1')).toMatchObject({ status: 0, stderr: '' });
    expect(cluster.held.size).toBe(4_000);
  });
});

describe('A usage error is rejected before any key is set:', () => {
  it.each([
    [2, ['redis://a b'], 'the Redis URL is not valid'],
    [2, ['redis://:secret@host/x'], 'the Redis URL is not valid'],
    [2, ['redis://:secret%@host'], 'the Redis URL is not valid'],
    [2, ['x', '--map', '0:3'], '--map: "0:3" is not allowed; expected two databases, such as 0=3'],
    [2, ['x', '--map', '0=3,0=1'], '--map: database 0 is named twice'],
    [1, ['--map', '0=3,1=7', 'x'], 'the cluster has no keyspace 7; it has 0, 1, 3'],
    [1, ['/nowhere/dump.rdb'], 'no such file or directory'],
    [1, ['/'], 'has 0 manifests'],
    [1, ['package.json'], 'cannot be read from byte 0 on: an RDB file begins with REDIS'],
  ] as const)('with status %i, %j', async (expected, args, sentence) => {
    const { status, stdout, stderr } = await importing(...args);
    expect({ status, stdout }).toEqual({ status: expected, stdout: '' });
    expect(stderr).toContain(sentence);
    expect(stderr).not.toContain('secret');
    expect(cluster.held.size).toBe(0);
  });

  it('a cluster without a strong keyspace, unless --map chooses another one', async () => {
    cluster.keyspaces.pop();
    expect((await importing('package.json')).stderr).toBe(
      'coterie: the cluster has no strong keyspace: choose a database with --map\n',
    );
  });

  it.each([
    ['-WRONGPASS invalid username-password pair or user is disabled.\r\n', 'WRONGPASS invalid'],
    [undefined, 'the connection was closed'],
  ])('a server that replies %j to the password', async (answer, sentence) => {
    const redis = await FakeCluster.start();
    redis.answer = () => {
      if (answer === undefined) redis.hangUp();
      return answer;
    };
    const { status, stderr } = await importing(`redis://ann:secret@127.0.0.1:${redis.port}`);
    expect(status).toBe(1);
    expect(stderr).toContain(`coterie: 127.0.0.1:${redis.port}: ${sentence}`);
    expect(redis.requests).toEqual([['AUTH', 'ann', 'secret']]);
  });
});
