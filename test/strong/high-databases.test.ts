import { describe, expect, it } from 'vitest';
import { parseDirectives } from '../../src/config/redis/directive-syntax.ts';
import { translate } from '../../src/config/redis/translate.ts';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { readerOf } from '../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../src/lib/byte-writer.ts';
import { readDbIndex, writeDbIndex } from '../../src/strong/machine/placements.ts';
import { datasetPrefix, datasetRanges } from '../../src/strong/member/persistence/dataset-ids.ts';
import { INTERNAL_INDEX } from '../../src/types/dataset/databases.ts';
import { Nodes } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';
import { groupOf, ON_DISK, StrongClient, withShortLogs } from './strong-nodes.ts';

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

it.each([
  [1, '16', 0],
  [64, '64', 0],
  [1000, '256', 1],
])('the directive "databases %i" gives %s databases and %i warnings', (wanted, count, warnings) => {
  const { settings, objections } = translate(parseDirectives(`databases ${wanted}`, 'redis.conf'), []);
  expect([settings.get('databases')?.value, objections.size]).toEqual([count, warnings]);
});

describe('The stored formats', () => {
  it('keep the database indexes of 0.4.0, whose internal dataset is 16', () => {
    const encode = (dbIndex: number): Buffer => {
      const out = new ByteWriter();
      writeDbIndex(out, dbIndex);
      return Buffer.from(out.view());
    };
    expect([0, 15, INTERNAL_INDEX].map(dbIndex => [...encode(dbIndex)])).toEqual([[0], [15], [16]]);
    for (const dbIndex of upTo(INTERNAL_INDEX + 1)) expect(readDbIndex(readerOf(encode(dbIndex)))).toBe(dbIndex);
  });

  it('keep the dataset ids of 0.4.0', () => {
    const idsOf = (firstDb: number, ...positions: number[]) =>
      positions.map(position => datasetPrefix('records', 0, firstDb, position).join());
    expect(idsOf(0, 0, 1, 16)).toEqual(['9,0', '9,16', '9,31']);
    expect(idsOf(3, 0, 1, 13)).toEqual(['9,3', '9,61', '9,73']);
  });

  it('give each dataset of each keyspace a prefix of its own, within the ranges that the keyspace deletes', () => {
    const owned = upTo(16).flatMap(firstDb =>
      (['records', 'pages'] as const).flatMap(content =>
        ([0, 1] as const).flatMap(side => {
          const prefixes = upTo(257 - firstDb).map(position =>
            Buffer.from(datasetPrefix(content, side, firstDb, position)).readUInt16BE(),
          );
          const inRanges = datasetRanges(content, side, firstDb).flatMap(([from, to]) =>
            upTo(to.readUInt16BE() - from.readUInt16BE()).map(i => from.readUInt16BE() + i),
          );
          expect(inRanges).toEqual(prefixes);
          return prefixes;
        }),
      ),
    );
    expect(new Set(owned).size).toBe(owned.length);
  });
});

describe('Databases above 15', () => {
  it('reach a voter on disk by a snapshot, and survive its restart', SLOW, () => {
    const policy: KeyspacePolicy = { ...ON_DISK, db: 0, lastDb: 255 };
    const nodes = new Nodes({ keyspaces: [policy], engines: withShortLogs }).bootstrap(3, 5_000);
    const start = (name: string): void => {
      nodes.add(name);
      nodes.linkAll();
      nodes.advance(5_000);
    };
    const stateOf = (name: string): unknown => {
      const { databases, replica } = groupOf(nodes, name, 0).machine;
      const versionOf = (dbIndex: number): number => databases.at(dbIndex).versionOf(Buffer.from('gone'));
      return [replica.header.digest, databases.all.map(({ dbIndex, bytes }) => [dbIndex, bytes, versionOf(dbIndex)])];
    };
    nodes.kill('n3');
    nodes.advance(3_000);
    const client = new StrongClient(nodes, 'n1');
    const fill = `for db = 0, 255 do
      redis.call('SELECT', db) redis.call('MSET', 'k', db, 'gone', 1) redis.call('DEL', 'gone') end`;
    // The blocking pop creates the internal dataset.
    client.callAll('RPUSH q a', 'BLPOP q 0', ['EVAL', fill, '0'], 'SELECT 255');
    client.callAll(`RPUSH list ${'element '.repeat(2_000)}last`, 'SWAPDB 255 16');
    for (let i = 0; i < 12; i++) client.call('INCR k');
    start('n3');
    expect(stateOf('n3')).toEqual(stateOf('n1'));
    nodes.kill('n3');
    start('n3');
    expect(stateOf('n3')).toEqual(stateOf('n1'));
    const reads = ['SELECT 16', 'LLEN list', 'INCR k', 'SELECT 255', 'INCR k', 'SELECT 256'];
    expect(new StrongClient(nodes, 'n3').callAll(...reads)).toBe(
      '+OK :2001 :256 +OK :29 -ERR DB index is out of range',
    );
  });
});
