import { describe, expect, it } from 'vitest';
import { NamesByTime } from '../../../src/records/crdt/names-by-time.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { CrdtNodes, pairs, plain } from './crdt-nodes.ts';

const LATE_MS = 2_000_000_000_000;

/** The replies of n1 a millisecond after a field's expiry, when no tick has dropped it yet. */
function justAfterExpiry(db: number, fields: number, lines: readonly string[]): readonly string[] {
  const nodes = new CrdtNodes();
  const client = nodes.at('n1', db);
  for (const line of [`HSET h ${pairs(fields)}`, 'HSET h n 10', 'HPEXPIRE h 5 FIELDS 2 f0 n', 'HKEYS h'])
    client.call(line);
  for (const name of nodes.nodes.keys()) nodes.wallOffsetsMs.set(name, 6);
  return lines.map(line => plain(client.call(line)));
}

describe.each([0, 1, 2])('A hash field that expires, in database %i,', db => {
  it.each([2, 1_000])('is hidden from its time on, among %i fields', fields => {
    const lines = [
      'HLEN h',
      'HEXISTS h f0',
      'HPTTL h FIELDS 2 f0 f1',
      'HSETNX h f0 x',
      'HINCRBY h n 1',
      'HMGET h f0 n',
      'HPTTL h FIELDS 2 f0 n',
    ];
    expect(justAfterExpiry(db, fields, lines)).toEqual([
      `:${fields - 1}`,
      ':0',
      ':-2 :-1',
      ':1',
      ':1',
      'x 1',
      ':-1 :-1',
    ]);
  });

  it('takes its key with it, is published once, and leaves nothing behind', SLOW, () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'CONFIG SET notify-keyspace-events Khgx');
    nodes.advance(1_000);
    nodes.at('n1', db).call('HSETEX h PX 500 FIELDS 2 a 1 b 2');
    expect(nodes.at('n1', db).call('INFO keyspace')).toMatch(new RegExp(`db${db}:keys=1,expires=0`));
    const subscriber = nodes.client('n2', 'PSUBSCRIBE __keyspace*');
    nodes.advance(60_000);
    expect(subscriber.received().match(/\b(h?expired|del)\b/g)).toEqual(['hexpired', 'del']);
    expect([nodes.replies(db, 'DBSIZE'), nodes.recordCount(db)]).toEqual([[':0'], 0]);
  });

  it('is not published after its key has expired', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'CONFIG SET notify-keyspace-events Khgx');
    nodes.advance(1_000);
    nodes.client('n1', `SELECT ${db}`, 'HSETEX h PX 800 FIELDS 1 a 1', 'PEXPIRE h 400');
    const subscriber = nodes.client('n2', 'PSUBSCRIBE __keyspace*');
    nodes.advance(2_000);
    expect(subscriber.received().match(/\b(h?expired|del)\b/g)).toEqual(['expired']);
  });

  it('keeps its time through an increment, a copy and a restart, and in a transaction', () => {
    const nodes = CrdtNodes.onDisks();
    const client = nodes.at('n1', db);
    const lines = [
      `HSETEX {h} PXAT ${LATE_MS} FIELDS 3 a 1 b 1 c 1`,
      'HINCRBY {h} a 1',
      'MULTI',
      'HINCRBY {h} b 1',
      'HPERSIST {h} FIELDS 1 b',
    ];
    lines.push(
      'HSET {h} c 2',
      'HINCRBY {h} d 2',
      `HPEXPIREAT {h} ${LATE_MS} FIELDS 1 d`,
      'COPY {h} {h}2',
      'EXEC',
      'COPY {h} other',
    );
    for (const line of lines) {
      client.call(line);
      nodes.advance(200);
    }
    nodes.restartAll();
    for (const key of ['{h}', '{h}2', 'other']) {
      expect(nodes.replies(db, `HMGET ${key} a b c d`)).toEqual(['2 2 2 2']);
      expect(nodes.replies(db, `HPEXPIRETIME ${key} FIELDS 4 a b c d`)).toEqual([`:${LATE_MS} :-1 :-1 :${LATE_MS}`]);
    }
  });
});

it('An expired field is counted if only active expiry finds it', () => {
  plant(NamesByTime.prototype, 'dueOf', { value: () => [] });
  expect(justAfterExpiry(0, 2, ['HLEN h'])).toEqual([':3']);
});

describe.each([0, 2])("Across a partition in database %i, a field's expiry", db => {
  const expireLate = `HPEXPIREAT h ${LATE_MS} FIELDS 1 f`;

  it.each([
    ['does not apply to a concurrent write', 'HSET h f 2', expireLate, '2', -1],
    ['applies to a concurrent increment', 'HINCRBY h f 1', expireLate, '2', LATE_MS],
    ['loses to a later HPERSIST', expireLate, 'HPERSIST h FIELDS 1 f', '1', -1],
    ['wins over an earlier HPERSIST', 'HPERSIST h FIELDS 1 f', expireLate, '1', LATE_MS],
    ['loses to a later HDEL', expireLate, 'HDEL h f', '-1', -2],
    ['wins over an earlier HDEL', 'HDEL h f', expireLate, '1', LATE_MS],
    ['is extended although the other side has dropped the field', 'HPEXPIRE h 40 FIELDS 1 f', expireLate, '1', LATE_MS],
  ])('%s', (_, first, second, value, atMs) => {
    const nodes = new CrdtNodes();
    nodes.at('n1', db).call('HSETEX h EX 1000 FIELDS 2 f 1 other 1');
    nodes.advance(1_000);
    nodes.whileCut(db, (most, alone) => {
      most.call(first);
      nodes.advance(200);
      alone.call(second);
    });
    expect(nodes.replies(db, 'HPEXPIRETIME h FIELDS 1 f')).toEqual([`:${atMs}`]);
    if (atMs !== -2) expect(nodes.replies(db, 'HGET h f')).toEqual([value]);
  });
});
