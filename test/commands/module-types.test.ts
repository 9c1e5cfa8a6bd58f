import { describe, expect, it } from 'vitest';
import { MODULE_TYPES } from '../../src/commands/module-types.ts';
import { SLOW } from '../support/long.ts';
import { Inputs } from './json/fuzzer.ts';
import { ModuleReplica, payloadOf, sealed, times } from './modules/module-replica.ts';

const VALUES = [
  ['a small document', 'JSON.SET k $ [1.0,{"a":"b"}]', 'JSON.ARRAPPEND k $ 1'],
  ['a large document', `JSON.SET k $ [${times(5_000, String)}]`, `JSON.SET k $[::1000] "${'x'.repeat(9_000)}"`],
  ['a small filter', 'BF.ADD k a', 'BF.ADD k b'],
  ['a large filter', 'BF.INSERT k CAPACITY 1 EXPANSION 9000 ITEMS a b', 'BF.ADD k c'],
] as const;

const cborPayload = (hex: string): Buffer =>
  payloadOf('ReJSON-RL', 4, { stringBytes: hex.length / 2 }, Buffer.from(hex, 'hex'));

describe.each(VALUES)('%s', (_, create, change) => {
  it('is copied, renamed, restored and freed', () => {
    const replica = new ModuleReplica();
    replica.call(create);
    const payload = replica.bytes('DUMP k');
    for (const line of ['COPY k c', 'RENAME c copy', change]) replica.call(line);
    expect(replica.call('RESTORE restored 0', payload)).toBe('+OK');
    expect(['k', 'copy', 'restored'].map(key => replica.bytes(`DUMP ${key}`).equals(payload))).toEqual([
      false,
      true,
      true,
    ]);
    replica.call('DEL k copy restored');
    expect(replica.dataset.bytes).toBe(0);
  });

  it('cannot be created in a log that has a voter of 0.5.0', () => {
    const [newer, older] = [new ModuleReplica(), new ModuleReplica()];
    newer.call(create);
    older.version = 4;
    expect(older.call('RESTORE k 0', newer.bytes('DUMP k'))).toBe('-ERR Bad data format');
    expect(older.call('EVAL', 'return redis.call(unpack(ARGV))', '0', ...create.split(' '))).toMatch(
      'Unknown Redis command',
    );
    expect(older.call('DBSIZE')).toBe(':0');
  });
});

it('all commands of module types need log version 5', () => {
  const commands = Object.values(MODULE_TYPES).flatMap(type => type.commands);
  expect(commands.filter(({ logVersion = 1 }) => logVersion < 5)).toEqual([]);
});

describe('The RDB form', () => {
  it('of a document is version 3 of ReJSON-RL', () => {
    const replica = new ModuleReplica();
    replica.call('JSON.SET k $ [1]');
    expect(replica.bytes('DUMP k').subarray(0, -10).toString('hex')).toBe('078145e25238df912c0305035b315d00');
  });

  it.each([
    [6, '[[8192.0],[149.75],[131072.0],[1700000128.0]]'],
    [5, '[[8190.0],[149.8],[131000.0],[1700000100.0]]'],
  ] as const)('has exact floats from log version 6 on: version %i', (version, text) => {
    const replica = new ModuleReplica();
    replica.version = version;
    replica.call('RESTORE k 0', cborPayload('84d854420070d85442ae58da00010000420048d85544e3a7ca4e'));
    expect(replica.call('JSON.GET k')).toBe(text);
  });

  // The first ones are examples of RFC 8949, appendix A.
  it.each([
    ['a26161016162820203', '{"a":1,"b":[2,3]}'],
    [
      '861bffffffffffffffff3903e7f93c00fa47c35000fb3ff199999999999af6',
      '[18446744073709551615,-1000,1.0,100000.0,1.1,null]',
    ],
    ['8362225c62c3bcf5', String.raw`["\"\\","ü",true]`],
    ['83d84842ff01d85544cdcccc3dda0001000042c03f', '[[-1,1],[0.10000000149011612],[1.5]]'],
  ])('of Redis 8.8 is read: %s', (hex, text) => {
    const replica = new ModuleReplica();
    expect(replica.call('RESTORE k 0', cborPayload(hex))).toBe('+OK');
    expect(replica.call('JSON.GET k')).toBe(text);
  });

  it('is refused or gives a usable value if it is damaged', SLOW, () => {
    const replica = new ModuleReplica();
    const inputs = new Inputs(1);
    replica.call('BF.INSERT k CAPACITY 1 ITEMS a b');
    const payloads = [replica.bytes('DUMP k'), cborPayload('83a16161fb3ff199999999999ad85544cdcccc3df93c00')];
    const outcomes = times(1_000, () => {
      const value = Buffer.from(inputs.one(payloads).subarray(1, -10));
      value[inputs.below(value.length)] = inputs.below(256);
      const reply = replica.call('RESTORE k 0', sealed(value), 'REPLACE');
      for (const line of ['BF.MADD k c d', 'JSON.GET k $..*']) replica.call(line);
      return reply.split(' ')[0];
    });
    expect(new Set(outcomes)).toEqual(new Set(['+OK', '-ERR']));
  });
});
