import { expect, it } from 'vitest';
import { UnloadableKeys } from '../../src/node/export/unloadable-keys.ts';
import { Payload } from '../../src/protocol/rdb/payload.ts';
import { ModuleReplica, payloadOf } from '../commands/modules/module-replica.ts';

function warningsFor(payload: Buffer, partBytes: number, copies = 1): readonly string[] {
  const { value } = new Payload(payload);
  const keys = new UnloadableKeys();
  for (let i = 0; i < copies; i++) {
    keys.beginKey(2, Buffer.from('k'), value[0]!);
    for (let at = 1; at < value.length; at += partBytes) keys.inspect(value.subarray(at, at + partBytes));
  }
  return keys.warnings;
}

function documentOf(levels: number): Buffer {
  const replica = new ModuleReplica();
  replica.call('JSON.SET k $', `${'['.repeat(levels - 2)}[],"\\"[[[\\\\",{"]":[]}${']'.repeat(levels - 2)}`);
  return replica.bytes('DUMP k');
}

it.each([1, 1_000])('in parts of %i bytes, only a value beyond a limit of Redis is named', partBytes => {
  const filterOf = (layers: bigint): Buffer => payloadOf('MBbloom--', 4, 5n, layers, 0.1, 0.1, 0.1);
  const payloads = [documentOf(127), documentOf(128), filterOf(999n), filterOf(1_000n)];
  expect(payloads.map(payload => warningsFor(payload, partBytes))).toEqual([
    [],
    ['Redis would refuse this file: the key "k" of database 2 is a JSON document of 128 levels'],
    [],
    ['Redis would refuse this file: the key "k" of database 2 is a Bloom filter of 1000 layers'],
  ]);
});

it('keys after the first 50 are only counted', () => {
  expect(warningsFor(documentOf(128), 1_000, 53).slice(50)).toEqual([expect.stringContaining('3 more keys')]);
});
