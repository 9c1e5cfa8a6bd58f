import { describe, expect, it, vi } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { sum } from '../../../src/lib/sum.ts';
import { OperationWindow } from '../../../src/node/sessions/operation-window.ts';
import { OPERATION_COST } from '../../../src/node/sessions/shared-budget.ts';
import { TransactionRunner } from '../../../src/records/transactions/transaction-runner.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { QUORUM } from '../../dynamo/test-network.ts';
import { plain } from '../../records/crdt/crdt-nodes.ts';
import { LinkedNodes } from '../linked-nodes.ts';

const GETS = ['GET a', 'GET b', 'GET c'];

/** A client of n1. All nodes have a, b and c, and send their messages at the end of an iteration. */
function filled() {
  const nodes = new LinkedNodes({ keyspaces: [QUORUM, { ...QUORUM, db: 0, name: 'other' }] });
  const client = nodes.client('n1', 'SELECT 1', 'SET a 1', 'SET b 2', 'SET c 3');
  nodes.defersSoon = true;
  return { nodes, client };
}

/** Writes a value that n1 misses. */
function setWithoutN1(nodes: LinkedNodes, line: string): void {
  nodes.lost = ({ to, bytes }) => to === 'n1' && bytes[0] === MessageType.replicate;
  nodes.client('n2', 'SELECT 1', line);
  nodes.lost = () => false;
}

describe('Pipelined quorum GETs', () => {
  it('look each key up once, and reply when another owner has confirmed them', () => {
    const { nodes, client } = filled();
    const find = vi.spyOn(storedKeyspace(nodes.node('n1'), 1)!.store, 'find');
    client.sendTogether(GETS);
    expect(client.received()).toBe('');
    nodes.settle();
    expect(plain(client.received())).toBe('1 2 3');
    expect(find).toHaveBeenCalledTimes(GETS.length);
  });

  it('return the newer version of a key that this node has missed, and count each command once', () => {
    const { nodes, client } = filled();
    setWithoutN1(nodes, 'SET b newer');
    expect(plain(client.pipeline(GETS))).toBe('1 newer 3');
    expect(client.call('INFO stats')).toContain('keyspace_hits:3 ');
    expect(client.call('INFO commandstats')).toContain('cmdstat_get:calls=3,');
  });

  it('keep their order among other replies, missing keys and long values', () => {
    const { client } = filled();
    const long = 'x'.repeat(5_000);
    client.call(`SET long ${long}`);
    const lines = ['GET a', 'ECHO e', 'GET b', 'GET none', 'GET long', 'GET c', 'STRLEN long', 'GET a'];
    expect(plain(client.pipeline(lines))).toBe(`1 e 2 $-1 ${long} 3 :5000 1`);
  });

  it('are read again in their own keyspace, and before later writes of their connection', () => {
    const { nodes, client } = filled();
    setWithoutN1(nodes, 'SET b newer');
    expect(plain(client.pipeline(['GET a', 'GET b', 'SELECT 0', 'GET c']))).toBe('1 newer +OK $-1');
    setWithoutN1(nodes, 'SET b newest');
    expect(plain(client.pipeline(['SELECT 1', 'GET a', 'GET b', 'SET b own', 'GET b']))).toBe('+OK 1 newest +OK own');
  });

  it('query the other owner if the first does not respond, and fail if none does', () => {
    const { nodes, client } = filled();
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.batchedRead;
    expect(plain(client.pipeline(GETS))).toBe('1 2 3');
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.batchedRead || bytes[0] === MessageType.read;
    expect(client.pipeline(GETS).match(/-UNAVAILABLE/g)).toHaveLength(GETS.length);
  });

  it('are answered before the invalidation of a key that changes meanwhile', () => {
    const { nodes, client } = filled();
    client.pipeline(['HELLO 3', 'CLIENT TRACKING ON']);
    client.sendTogether(GETS);
    nodes.client('n1', 'SELECT 1', 'SET b newer');
    expect(plain(client.received())).toMatch(/^1 \w+ 3 >2 invalidate b$/);
  });

  it('count towards the flow control until they are answered', () => {
    const { nodes, client } = filled();
    const reserve = vi.spyOn(OperationWindow.prototype, 'reserve');
    const release = vi.spyOn(OperationWindow.prototype, 'release');
    const held = (): number => sum(reserve.mock.calls.flat()) - sum(release.mock.calls.flat());
    client.sendTogether(GETS);
    expect(held()).toBe(GETS.length * OPERATION_COST);
    nodes.settle();
    expect(held()).toBe(0);
  });
});

describe('Pipelined quorum reads of collections', () => {
  const READS = ['HGET h f', 'GET a', 'SMEMBERS s', 'ZSCORE z m'];

  function withCollections() {
    const { nodes, client } = filled();
    client.pipeline(['HSET h f old', 'SADD s x', 'ZADD z 7 m']);
    nodes.advance(200);
    return { nodes, client };
  }

  it('run at once, and reply when another owner has confirmed them', () => {
    const { nodes, client } = withCollections();
    const runs = vi.spyOn(TransactionRunner.prototype, 'run');
    client.sendTogether(READS);
    expect([runs.mock.calls.length, client.received()]).toEqual([3, '']);
    nodes.settle();
    expect([runs.mock.calls.length, plain(client.received())]).toEqual([3, 'old 1 x 7']);
  });

  it('run again after a write that this node has missed, and count each command and error once', () => {
    const { nodes, client } = withCollections();
    setWithoutN1(nodes, 'HSET h f newer');
    expect(plain(client.pipeline([...READS, 'SCARD h']))).toMatch(/^newer 1 x 7 -WRONGTYPE/);
    expect(client.call('INFO stats')).toContain('keyspace_hits:5 ');
    expect(client.call('INFO errorstats')).toContain('errorstat_WRONGTYPE:count=1');
  });

  it('count a long reply towards the flow control', () => {
    const { nodes, client } = withCollections();
    client.call(`HSET h f ${'x'.repeat(10 * OPERATION_COST)}`);
    const reserve = vi.spyOn(OperationWindow.prototype, 'reserve');
    const release = vi.spyOn(OperationWindow.prototype, 'release');
    client.sendTogether(['HGET h f']);
    expect(sum(reserve.mock.calls.flat())).toBeGreaterThan(10 * OPERATION_COST);
    nodes.settle();
    expect(sum(release.mock.calls.flat())).toBe(sum(reserve.mock.calls.flat()));
  });
});
