import { describe, expect, it } from 'vitest';
import { BatchedReads } from '../../../src/dynamo/coordinator/batched-reads.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { CollectionStats } from '../../../src/records/crdt/collection-stats.ts';
import { FieldBuckets } from '../../../src/records/crdt/field-buckets.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { CrdtNodes, pairs, plain } from './crdt-nodes.ts';

/** Runs commands through n1 while n3 gets no data and no hints. Then n1 stops responding, and n3 can query only n2. */
function missedByN3(nodes: CrdtNodes, ...lines: readonly string[]): Client {
  nodes.lost = ({ to, bytes }) => to === 'n3' && bytes[0] !== 0;
  nodes.client('n1', 'SELECT 1', ...lines);
  nodes.lost = ({ from, to }) => from === 'n1' || to === 'n1';
  return nodes.at('n3', 1);
}

function replyAfterMissedWrites(line: string): string {
  const nodes = new CrdtNodes();
  nodes.client('n1', 'SELECT 1', 'HSET h a 1 gone 1', 'SADD old x');
  const client = missedByN3(nodes, 'HSET h b 2', 'HDEL h gone', 'EXPIRE h 100', 'SADD s x', 'DEL old');
  return plain(client.call(line));
}

describe('at quorums a node that has missed acknowledged writes', () => {
  it.each([
    ['HGET h b', '2'],
    ['HEXISTS h gone', ':0'],
    ['HLEN h', ':2'],
    ['HKEYS h', 'a b'],
    ['HINCRBY h b 1', ':3'],
    ['HSETNX h b 7', ':0'],
    ['TTL h', ':100'],
    ['TYPE s', '+set'],
    ['EXISTS old s', ':1'],
    ['SADD s x y', ':1'],
    ['INCR s', '-WRONGTYPE Operation against a key holding the wrong kind of value'],
    ['SET s v NX', '$-1'],
    ['ZADD s 1 x', '-WRONGTYPE Operation against a key holding the wrong kind of value'],
    ['DEL s', ':1'],
    ['DBSIZE', ':2'],
  ])('replies to %s as if it had them', (line, reply) => {
    expect(replyAfterMissedWrites(line)).toBe(reply);
  });

  it('deletes them, too, with DEL', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'SELECT 1', 'HSET h a 1');
    missedByN3(nodes, 'HSET h b 2').call('DEL h');
    nodes.lost = () => false;
    expect(nodes.replies(1, 'EXISTS h')).toEqual([':0']);
  });

  it('keeps the TTL when it learns that its only field was deleted', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'SELECT 1', 'HSET h a 1', 'EXPIRE h 100');
    const client = missedByN3(nodes, 'HSET h b 2', 'HDEL h a');
    expect([client.call('HSET h a 3'), client.call('TTL h')]).toEqual([':1', ':100']);
  });

  it('deletes them with an expiry that passes during the read', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'SELECT 1', 'HSET h a 1');
    missedByN3(nodes, 'HSET h b 2').send('PEXPIRE h 1');
    nodes.nowMs += 2;
    nodes.advance(1_000);
    nodes.lost = () => false;
    expect(nodes.replies(1, 'EXISTS h')).toEqual([':0']);
  });

  it('finds one field among thousands without fetching them all', SLOW, () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'SELECT 1', `HSET h ${pairs(3_000)}`);
    const client = missedByN3(nodes, 'HSET h new 1');
    expect(nodes.bytesSentBy(() => expect(client.call('HLEN h')).toBe(':3001'))).toBeLessThan(5_000);
    // Both have kept their buckets.
    const again = missedByN3(nodes, 'HDEL h f7 new', 'HSET h f8 other');
    expect(nodes.bytesSentBy(() => expect(again.call('HLEN h')).toBe(':2999'))).toBeLessThan(8_000);
    expect(plain(again.call('HGET h f8'))).toBe('other');
  });
});

it.each(['HDEL h a', 'DEL h'])('%s needs its quorum again if it was not acknowledged', deletion => {
  const nodes = new CrdtNodes();
  const client = nodes.client('n1', 'HSET h a 1 b 1', 'COTERIE CONSISTENCY WRITE all');
  nodes.lost = ({ to, bytes }) => to === 'n3' && bytes[0] !== 0;
  for (let attempt = 0; attempt < 2; attempt++) expect(client.call(deletion)).toMatch(/^-UNAVAILABLE 2 of 3/);
  nodes.lost = () => false;
  expect([client.call(deletion), nodes.client('n3').call('HEXISTS h a')]).toEqual([':0', ':0']);
});

it('a command on thousands of fields waits longer for its quorum than request-timeout', SLOW, () => {
  const nodes = new CrdtNodes();
  const client = nodes.client('n1', 'SELECT 1', 'HSET h a 1');
  const untilMs = nodes.nowMs + 550;
  const writes: readonly number[] = [MessageType.replicate, MessageType.batchedWrites];
  nodes.lost = ({ bytes }) => nodes.nowMs < untilMs && writes.includes(bytes[0]!);
  expect(client.call(`HSET h ${pairs(2_000)}`)).toBe(':2000');
});

describe('a planted bug is detected in these replies', () => {
  it('a digest that treats different fields as equal', () => {
    plant(CollectionStats.prototype, 'digest', { get: () => [1, 1] });
    expect(replyAfterMissedWrites('HGET h b')).toBe('$-1');
  });

  it('a bucket that differs and is treated as equal', () => {
    plant(FieldBuckets.prototype, 'differingFrom', { value: () => ({ buckets: [], fields: [] }) });
    expect(replyAfterMissedWrites('HKEYS h')).toBe('a gone');
  });
});

describe('quorum reads of collections in one event-loop iteration', () => {
  it('are one message to one replica, with one response', () => {
    const nodes = new CrdtNodes();
    const keys = Array.from({ length: 20 }, (_, i) => `h${i}`);
    const client = nodes.client('n1', 'SELECT 1', ...keys.map(key => `HSET ${key} f ${key}`));
    nodes.advance(200);
    const types: number[] = [];
    nodes.lost = ({ bytes }) => bytes[0] !== MessageType.control && types.push(bytes[0]!) < 0;
    nodes.defersSoon = true;
    expect(plain(client.pipeline(keys.map(key => `HGET ${key} f`)))).toBe(keys.join(' '));
    expect(types).toEqual([MessageType.batchedRead, MessageType.batchedReadReply]);
  });

  /** n3 has the hash, and has missed the last command. The replicas that it asks respond. */
  function replyAfter(line: string): string {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'SELECT 1', 'HSET h a 1');
    nodes.advance(200);
    nodes.lost = ({ to, bytes }) => to === 'n3' && bytes[0] !== MessageType.control;
    nodes.client('n1', 'SELECT 1', line);
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.hint;
    return plain(nodes.at('n3', 1).call('HGET h a'));
  }

  it.each([
    ['HSET h a 2', '2'],
    ['DEL h', '$-1'],
    ['SET h text', '-WRONGTYPE Operation against a key holding the wrong kind of value'],
  ])('see a missed %s', (line, reply) => {
    expect(replyAfter(line)).toBe(reply);
  });

  it('miss a write with a planted bug that confirms any digest', () => {
    const { onReply } = BatchedReads.prototype;
    const trusting: typeof onReply = function (this: BatchedReads, from, { id }) {
      onReply.call(this, from, { id, others: [] });
    };
    plant(BatchedReads.prototype, 'onReply', { value: trusting });
    expect(replyAfter('HSET h a 2')).toBe('1');
  });
});
