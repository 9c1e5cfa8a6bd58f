import { describe, expect, it } from 'vitest';
import { sha1Hex } from '../../../src/lib/sha.ts';
import { pairs, plain } from '../../records/crdt/crdt-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { MOVES, ShardedNodes, STAYS } from './sharded-nodes.ts';

/** The commands, the name under which they are counted, and the error. */
const REFUSED = [
  ['RENAME {a}1 {a1}', 'rename', 'CROSSSLOT'],
  ['MSETNX a 1 b 2', 'msetnx', 'CROSSSLOT'],
  ['WATCH a b', 'watch', 'CROSSSLOT'],
  ['MULTI; SET a 1; SET b 1; EXEC', 'exec', 'CROSSSLOT'],
  ['MULTI; MGET a b; EXEC', 'mget', 'CROSSSLOT'],
  ['MULTI; DBSIZE; EXEC', 'dbsize', 'needs all shards'],
  ['EVAL "return 1" 2 a b', 'eval', 'CROSSSLOT'],
  [`EVAL "return redis.call('get', 'b')" 1 a`, 'get in a script', 'do not hash to the same slot'],
  [`EVAL "return redis.call('del', 'b')" 0`, 'del in a script', 'non local key'],
  [`EVAL "return redis.call('keys', '*')" 1 a`, 'keys in a script', 'needs all shards'],
  ['SORT l BY w*', 'sort', 'BY option of SORT denied'],
  ['SWAPDB 0 1', 'swapdb', 'not allowed in cluster mode'],
  ['BLPOP x y 0', 'blpop', 'CROSSSLOT'],
] as const;

const ALLOWED = [
  'SET {a}1 v; RENAME {a}1 {a}2; MOVE {a}2 1',
  'WATCH {a}1 {a}2; MULTI; MSET {a}1 1 {a}2 2; SELECT 1; PING; EXEC',
  `EVAL "return redis.call('get', '{a}other')" 1 a`,
  'SORT {l} BY {l}w* GET #',
  'MSET a 1 b 2; MGET a b; TOUCH a b; EXISTS a b; UNLINK a b; DEL a b; RANDOMKEY; FLUSHALL',
];

function run(nodes: ShardedNodes, lines: string): string {
  const client = nodes.client('n1');
  return lines
    .split('; ')
    .map(line => client.call(line))
    .join(' ');
}

describe('A keyspace with one shard', () => {
  it('counts exactly the commands that several would refuse', () => {
    const nodes = new ShardedNodes({}, 1);
    for (const lines of [...ALLOWED, ...REFUSED.map(([lines]) => lines)]) run(nodes, lines);
    expect([...nodes.keyspaceOf('n1').shards.refusals]).toEqual(REFUSED.map(([, name]) => [name, 1]));
  });
});

describe('A sharded keyspace', () => {
  it('confines commands, transactions and scripts to one slot', () => {
    const nodes = new ShardedNodes({ shards: 3 }, 1);
    for (const lines of ALLOWED) expect(run(nodes, lines)).not.toMatch(/-[A-Z]{3}/);
    for (const [lines, , error] of REFUSED) expect(run(nodes, lines)).toContain(error);
    expect(run(nodes, 'DBSIZE; MSET a 1 b')).toMatch(/^:0 -ERR wrong number/);
  });

  it('reads, counts, lists and deletes keys in all shards', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 3 }, 4);
    const client = nodes.client('n4', 'SELECT 1', `MSET ${pairs(7)}`, 'SELECT 0', `MSET ${pairs(100)}`);
    expect(client.call('MGET f1 missing f2 f3 f4 f1')).toBe('*6 $2 v1 $-1 $2 v2 $2 v3 $2 v4 $2 v1');
    expect(plain(client.call('KEYS *')).split(' ').sort()).toEqual(pairs(100).match(/f\d+/g)!.sort());
    expect(run(nodes, 'DEL f1 f2 f3 f1; DBSIZE; FLUSHDB; DBSIZE; SELECT 1; DBSIZE')).toBe(':3 :97 +OK :0 +OK :7');
  });

  it('has the same scripts and functions in all shards, also in new ones', () => {
    const nodes = new ShardedNodes();
    const library = (n: number): string => `"#!lua name=l\\nredis.register_function('f', function() return ${n} end)"`;
    const callOf = (source: string): string => `EVALSHA ${sha1Hex(Buffer.from(source))} 1 ${MOVES}`;
    run(nodes, `SCRIPT LOAD "return 1"; FUNCTION LOAD ${library(1)}`);
    nodes.reshard(2);
    expect(run(nodes, `${callOf('return 1')}; FCALL f 1 ${MOVES}`)).toBe(':1 :1');
    expect(run(nodes, `FUNCTION LOAD REPLACE ${library(2)}; FCALL f 1 ${MOVES}`)).toBe('$1 l :2');
    expect(run(nodes, `EVAL "return 3" 1 ${STAYS}; ${callOf('return 3')}`)).toBe(':3 :3');
    expect(run(nodes, `SCRIPT FLUSH; ${callOf('return 1')}`)).toContain('NOSCRIPT');
    expect(run(nodes, `FUNCTION DELETE l; FCALL f 1 ${MOVES}`)).toContain('Function not found');
  });

  it('copies the script of an EVAL to all shards again after a SCRIPT FLUSH through any node', () => {
    const nodes = new ShardedNodes({ shards: 2 });
    const calls = `EVAL "return 1" 1 ${MOVES}; EVALSHA ${sha1Hex(Buffer.from('return 1'))} 1 ${STAYS}`;
    expect(run(nodes, calls)).toBe(':1 :1');
    for (const name of ['n1', 'n2']) {
      expect(nodes.client(name).call('SCRIPT FLUSH')).toBe('+OK');
      expect(run(nodes, calls), name).toBe(':1 :1');
    }
  });
});
