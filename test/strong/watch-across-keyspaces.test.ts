import { describe, expect, it } from 'vitest';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { Nodes } from '../node/test-nodes.ts';
import { STRONG, StrongClient } from './strong-nodes.ts';

const ELSEWHERE = '-ERR the watched keys are in another database';

/** The replies to these commands, from a client whose watched key in database 3 has changed. */
function afterChange(...commands: readonly string[]): string {
  const nodes = new Nodes({ keyspaces: [EVENTUAL, STRONG, { ...STRONG, db: 4, name: 'other' }] }).bootstrap(3, 5_000);
  const client = new StrongClient(nodes, 'n1');
  expect(client.call('WATCH k')).toBe('+OK\r\n');
  new StrongClient(nodes, 'n2').call('SET k changed');
  return commands.map(command => client.call(command).trim().replaceAll('\r\n', ' ')).join(' ');
}

describe('Keys that are watched in one keyspace', () => {
  it.each([0, 4])('prevent one transaction in database %d', db => {
    expect(afterChange(`SELECT ${db}`, 'MULTI', 'INCR n', 'EXEC', 'MULTI', 'INCR n', 'EXEC')).toBe(
      `+OK +OK +QUEUED ${ELSEWHERE} +OK +QUEUED *1 :1`,
    );
  });

  it('are not replaced by a WATCH in another', () => {
    expect(afterChange('SELECT 4', 'WATCH k', 'MULTI', 'INCR n', 'EXEC')).toBe(
      `+OK ${ELSEWHERE} +OK +QUEUED ${ELSEWHERE}`,
    );
  });

  it.each([['UNWATCH'], ['MULTI', 'DISCARD'], ['RESET']])('are cleared by %s in another', (...commands) => {
    expect(afterChange('SELECT 0', ...commands, 'SELECT 3', 'MULTI', 'INCR n', 'EXEC')).toMatch(/ \*1 :1$/);
  });
});
