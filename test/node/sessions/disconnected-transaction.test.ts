import { describe, expect, it } from 'vitest';
import { CrdtNodes, pairs } from '../../records/crdt/crdt-nodes.ts';

/** Runs a transaction in database 1 at n1. Its client disconnects while the first command is in progress. */
function abandon(nodes: CrdtNodes, lines: readonly string[]): void {
  const client = nodes.at('n1', 1);
  for (const line of ['MULTI', ...lines, 'EXEC']) client.send(line);
  expect(client.session.isRunning).toBe(true);
  nodes.nodes.get('n1')!.clients.close(client.id);
  for (let turn = 0; turn < 500 && client.session.isRunning; turn++) {
    nodes.settle();
    client.session.resume();
    nodes.advance(20);
  }
  expect(client.session.isRunning).toBe(false);
}

describe('the transaction of a client that has disconnected', () => {
  it('follows SELECT', () => {
    const nodes = new CrdtNodes();
    abandon(nodes, ['INCR n', 'INCR n', 'SELECT 0', 'FLUSHDB', 'SET k v']);
    expect([nodes.replies(1, 'MGET n k'), nodes.replies(0, 'MGET n k')]).toEqual([['2 $-1'], ['$-1 v']]);
  });

  it('starts no command before its FLUSHDB has finished', () => {
    const nodes = new CrdtNodes();
    nodes.at('n1', 1).call('SET n 10');
    abandon(nodes, ['GET n', 'FLUSHDB', 'INCR n', 'SET k v']);
    expect(nodes.replies(1, 'MGET n k')).toEqual(['1 v']);
  });

  it('continues after a command that runs in slices', () => {
    const nodes = new CrdtNodes();
    nodes.at('n1', 1).call(`MSET ${pairs(2_500)}`);
    abandon(nodes, ['KEYS *', 'SET k v']);
    expect(nodes.replies(1, 'GET k')).toEqual(['v']);
  });

  it('runs commands on the server and the connection, but registers the client nowhere', () => {
    const nodes = new CrdtNodes();
    const others = ['CLIENT TRACKING ON', 'MONITOR', 'REPLCONF capa eof rdb-only 1', 'SYNC', 'CLIENT LIST'];
    abandon(nodes, ['GET k', 'GET k', ...others, 'CONFIG SET slowlog-max-len 7', 'GET k']);
    const client = nodes.client('n1');
    expect(client.call('CONFIG GET slowlog-max-len')).toMatch(/ 7$/);
    expect(client.call('INFO clients')).toContain('tracking_clients:0');
  });
});
