import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import type { Redis } from 'ioredis';
import { beforeAll, describe, expect, it } from 'vitest';
import { RdbFileOutput } from '../../src/protocol/rdb/file-output.ts';
import { ENCODING, ListOutput } from '../../src/protocol/rdb/value-output.ts';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import type { coterie } from '../cli/coterie-process.ts';
import { failure } from '../cli/coterie-process.ts';
import { temporaryDir } from '../cli/server-process.ts';
import { SLOW, seedCount } from '../support/long.ts';
import { sharedCluster } from './test-cluster.ts';

const KEYS_PER_SECTION = 12;

/** Bytes of a file, and the key that they complete. */
interface Item {
  readonly bytes: Uint8Array;
  readonly key?: number;
}

const textOf = (key: number): string => `item ${key} `.repeat(8);
const isList = (key: number): boolean => key % 3 === 0;
const keysFrom = (first: number): number[] => Array.from({ length: KEYS_PER_SECTION }, (_, i) => first + i);

function snapshot(compression: 'none' | 'fast'): Item[] {
  const file = new RdbFileOutput(10);
  file.value.compression = compression;
  const items = keysFrom(0).map((key): Item => {
    const text = Buffer.from(textOf(key));
    file.beginKey(0, Buffer.from(`k${key}`), undefined, isList(key) ? ENCODING.list : ENCODING.string);
    if (isList(key)) {
      const list = new ListOutput(compression === 'fast');
      list.add(text);
      for (const chunk of list.finish()) file.value.raw(chunk);
    } else file.value.string(text);
    return { bytes: Buffer.from(file.take()), key };
  });
  return [...items, { bytes: file.finish() }];
}

function commands(first: number): Item[] {
  return keysFrom(first).map(key => {
    const write = [isList(key) ? 'RPUSH' : 'SET', `k${key}`, textOf(key)];
    const requests = key % 4 === 0 ? [['MULTI'], write, ['EXEC']] : [write];
    return { bytes: Buffer.concat(requests.map(request => encodeRequest(request))), key };
  });
}

/** The files of each format, by name. */
const FORMATS: Record<string, Record<string, Item[]>> = {
  'an RDB file': { 'dump.rdb': snapshot('none') },
  'a compressed RDB file': { 'dump.rdb': snapshot('fast') },
  'an append-only file': { 'a.aof': commands(0) },
  'an append-only file with a preamble': { 'a.aof': [...snapshot('fast'), ...commands(100)] },
  'a multi-part append-only file': {
    'a.aof.1.base.rdb': snapshot('none'),
    'a.aof.1.incr.aof': commands(100),
    'a.aof.2.incr.aof': commands(200),
  },
};

/** `isExact`: the damage cannot pass for data, so nothing else may be imported. */
const DAMAGES: readonly { name: string; isExact: boolean; apply(bytes: Buffer, at: number): Buffer }[] = [
  { name: 'is cut', isExact: true, apply: (bytes, at) => bytes.subarray(0, at) },
  { name: 'ends in zeros', isExact: true, apply: (bytes, at) => Buffer.concat([bytes.subarray(0, at)], at + 512) },
  { name: 'has a hole', isExact: false, apply: (bytes, at) => bytes.fill(0, at, Math.min(bytes.length, at + 200)) },
  { name: 'is garbled', isExact: false, apply: (bytes, at) => bytes.fill(0xa7, at, Math.min(bytes.length, at + 3)) },
];

const cluster = sharedCluster(1);
let client: Redis;
beforeAll(() => {
  client = cluster.client(0, 3);
});

/** Writes the files, of which one is damaged. @returns the path to import. */
function write(files: Record<string, Item[]>, damaged: string, damage: (bytes: Buffer) => Buffer): string {
  const [dir, names] = [temporaryDir(), Object.keys(files)];
  for (const name of names) {
    const bytes = Buffer.concat(files[name]!.map(item => item.bytes));
    writeFileSync(join(dir, name), name === damaged ? damage(bytes) : bytes);
  }
  if (names.length === 1) return join(dir, damaged);
  const lines = names.map((name, i) => `file ${name} seq ${i} type ${i === 0 ? 'b' : 'i'}\n`);
  writeFileSync(join(dir, 'a.aof.manifest'), lines.join(''));
  return dir;
}

async function importing(path: string): ReturnType<typeof coterie> {
  await client.flushdb();
  return cluster.cli('import', path);
}

describe.each(Object.entries(FORMATS))('The import of %s', (_, files) => {
  const names = Object.keys(files);
  const items = names.flatMap(name => {
    let end = 0;
    return files[name]!.map(({ bytes, key }) => {
      end += bytes.length;
      return { name, key, start: end - bytes.length, end };
    });
  });

  it.each(DAMAGES)('that $name has every key before the damage', SLOW, ({ isExact, apply }) => {
    const property = fc.property(fc.noBias(fc.nat(items.length - 1)), fc.nat(), async (index, within) => {
      const { name, start, end } = items[index]!;
      const at = start + (within % (end - start));
      const { stderr } = await importing(write(files, name, bytes => apply(bytes, at)));
      const intact = items.slice(0, index).flatMap(({ key }) => key ?? []);
      const values = intact.map(key => (isList(key) ? client.lindex(`k${key}`, 0) : client.get(`k${key}`)));
      expect(await Promise.all(values), stderr).toEqual(intact.map(textOf));
      if (isExact && at > start) expect(await client.dbsize(), stderr).toBe(intact.length);
    });
    return fc.assert(property, { numRuns: seedCount(60, 3), endOnFailure: true });
  });
});

it.each([
  ['zeros', '\0'.repeat(512), 'cannot be read from byte'],
  ['an unknown command', '*1\r\n$3\r\nSEX\r\n', 'SEX at byte'],
  ['a command that fails', '*2\r\n$4\r\nINCR\r\n$2\r\nk1\r\n', 'INCR at byte'],
])('An append-only file is imported up to %s, with status 1', async (_, damage, sentence) => {
  const files = { 'a.aof': [...commands(0), { bytes: Buffer.from(damage) }, ...commands(100)] };
  const result = await importing(write(files, 'a.aof', bytes => bytes));
  expect(result).toMatchObject(failure(sentence));
  expect(await client.dbsize()).toBe(KEYS_PER_SECTION);
});

it('An append-only file that ends in zeros inside a value is imported up to them, with status 1', async () => {
  const cut = Buffer.from(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9000\r\nabc${'\0'.repeat(512)}`);
  const result = await importing(write({ 'a.aof': [...commands(0), { bytes: cut }] }, 'a.aof', bytes => bytes));
  expect(result).toMatchObject(failure('cannot be read from byte'));
  expect(await client.dbsize()).toBe(KEYS_PER_SECTION);
});

it.each([
  ['zeros', '\0'.repeat(100), 'it has zeros'],
  ['half a line', 'file a.aof.3.in', 'line 4 does not describe a file'],
  ['a missing file', 'file a.aof.3.incr.aof seq 3 type i\n', 'a.aof.3.incr.aof is missing'],
])('A manifest is imported up to %s, with status 1', async (_, damage, sentence) => {
  const dir = write(FORMATS['a multi-part append-only file']!, '', bytes => bytes);
  appendFileSync(join(dir, 'a.aof.manifest'), damage);
  expect(await importing(dir)).toMatchObject(failure(sentence));
  expect(await client.dbsize()).toBe(3 * KEYS_PER_SECTION);
});
