import { expect, it, vi } from 'vitest';
import { KeyIndex } from '../../../src/storage/hash-table/key-index.ts';
import { PackedRecords } from '../../../src/storage/hash-table/packed-records.ts';
import { PageTable } from '../../../src/types/collections/pages/page-table.ts';
import { applyOn, requestOf, testMachine } from '../../strong/test-machine.ts';

const KEYS = Array.from({ length: 40 }, (_, i) => `key:${i}`);
/** A collection with this element is a tree. */
const LARGE = 'x'.repeat(5_000);

/** Applies one entry with the command for each key. @returns the work per command. */
function workOf(setup: string, command: string): { hashes: number; lookups: number; newRecords: number } {
  const machine = testMachine();
  const apply = (line: string) =>
    applyOn(
      machine,
      KEYS.map(key => requestOf(line.replace('key', key).replace('large', LARGE))),
    );
  apply(setup);
  // Each hash reads the hash key once.
  const { hashKey } = machine.databases.at(0).store;
  const hash = vi.fn().mockReturnValue(hashKey[0]);
  Object.defineProperty(hashKey, 0, { get: hash });
  const hashElement = vi.spyOn(PageTable.prototype, 'hash');
  const locate = vi.spyOn(KeyIndex.prototype, 'locate');
  const add = vi.spyOn(PackedRecords.prototype, 'add');
  for (const reply of apply(command)) expect(reply).toMatch(/^[+:$]/);
  return {
    hashes: (hash.mock.calls.length - hashElement.mock.calls.length) / KEYS.length,
    lookups: locate.mock.calls.length / KEYS.length,
    newRecords: add.mock.calls.length / KEYS.length,
  };
}

it.each([
  ['SET key 2', 'SET key 1'],
  ['SET key 2 EX 20', 'SET key 1 EX 10'],
  ['GET key', 'SET key 1'],
  ['INCR key', 'SET key 9'],
  ['DEL key', 'SET key 1'],
  ['HSET key f 2', 'HSET key f 1'],
  ['HSET key g 2', 'HSET key f large'],
  ['HGET key f', 'HSET key f 1'],
  ['LPUSH key b', 'LPUSH key a'],
  ['LPUSH key b', 'LPUSH key large'],
  ['RPOP key', 'LPUSH key a b'],
  ['RPOP key', 'LPUSH key a'],
  ['SADD key b', 'SADD key a'],
  ['ZADD key 2 a', 'ZADD key 1 a'],
  ['ZADD key 2 a', 'ZADD key 1 large'],
])('%s after %s hashes and finds its key once, and allocates no record', (command, setup) => {
  expect(workOf(setup, command)).toEqual({ hashes: 1, lookups: 1, newRecords: 0 });
});

it.each(['SET key 1', 'INCR key', 'HSET key f 1', 'LPUSH key a', 'ZADD key 1 a'])(
  '%s hashes and looks up a new key once',
  command => expect(workOf('DEL key', command)).toEqual({ hashes: 1, lookups: 1, newRecords: 1 }),
);
