import { beforeEach, describe, expect, it } from 'vitest';
import { LeaderlessEngine } from '../../src/dynamo/leaderless-engine.ts';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import type { EngineFactory } from '../../src/node/member/make-engines.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { client, Nodes } from '../node/test-nodes.ts';
import { MapEngine } from './map-engine.ts';

const MAP: KeyspacePolicy = { ...EVENTUAL, db: 2, name: 'map' };

describe('A node whose database 2 has another engine', () => {
  let ask: (...lines: string[]) => string;

  beforeEach(() => {
    const engines: EngineFactory = (options, host, counters) => [
      new LeaderlessEngine({ ...options, keyspaces: [EVENTUAL] }, host, counters),
      new MapEngine([MAP], host),
    ];
    const { execute, output } = client(
      new Nodes({ keyspaces: [EVENTUAL, MAP], engines }).bootstrap(1, 1_000).node('n1'),
    );
    ask = (...lines) => {
      for (const line of lines) expect(execute(line)).toBe(true);
      return output();
    };
  });

  it('reads, writes and deletes there as in database 0, and keeps the two apart', () => {
    expect(ask('SET k zero', 'SELECT 2', 'GET k', 'SET k two', 'GET k', 'MGET k none')).toBe(
      '+OK\r\n+OK\r\n$-1\r\n+OK\r\n$3\r\ntwo\r\n*2\r\n$3\r\ntwo\r\n$-1\r\n',
    );
    expect(ask('DEL k none', 'EXISTS k', 'SELECT 0', 'GET k')).toBe(':1\r\n:0\r\n+OK\r\n$4\r\nzero\r\n');
  });

  it('returns the error of an operation that the other engine refuses', () => {
    expect(ask('SELECT 2', 'SET k v', 'EXPIRE k 10')).toBe('+OK\r\n+OK\r\n-ERR a map cannot do that\r\n');
  });

  it('counts its keys in INFO and DBSIZE', () => {
    ask('SELECT 2', 'SET a 1', 'SET b 2');
    expect(ask('DBSIZE')).toBe(':2\r\n');
    expect(ask('INFO keyspace')).toContain('db2:keys=2,');
    expect(ask('INFO')).toMatch(/name=map,policy=eventual,n=1,r=1,w=1/);
    expect(ask('SELECT 0', 'DBSIZE')).toBe('+OK\r\n:0\r\n');
  });

  it('shows it in CLUSTER SLOTS and COTERIE EXPLAIN', () => {
    ask('SELECT 2', 'SET a 1');
    expect(ask('CLUSTER SLOTS')).toMatch(/^\*1\r\n\*3\r\n:0\r\n:16383\r\n/);
    expect(ask('COTERIE EXPLAIN a')).toContain('value');
    expect(ask('COTERIE CONVERGED')).toBe(':0\r\n');
  });
});
