import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { MAX_KEY_BYTES } from '../../src/protocol/redis/key-limits.ts';
import { SLOT_COUNT } from '../../src/protocol/redis/slots.ts';
import { datasetRanges } from '../../src/strong/member/persistence/dataset-ids.ts';
import { GRACE_MS } from '../../src/strong/shard/blocked-clients/redelivery.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { Nodes } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';
import { groupOf, groupSeenBy, ON_DISK, STRONG, StrongClient, threeStrong, withShortLogs } from './strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const WIDE: KeyspacePolicy = { ...ON_DISK, lastDb: 15 };

describe('A keyspace with several databases', () => {
  it('reaches a voter on disk by a snapshot, and survives its restart', SLOW, () => {
    const nodes = new Nodes({ keyspaces: [EVENTUAL, WIDE], engines: withShortLogs }).bootstrap(3, 5_000);
    const restart = (name: string): void => {
      nodes.add(name);
      nodes.linkAll();
      nodes.advance(5_000);
    };
    const client = new StrongClient(nodes, 'n1');
    client.callAll('SELECT 5', 'SET stale 1');
    nodes.kill('n3');
    nodes.advance(3_000);
    client.callAll('DEL stale', 'SELECT 15', `RPUSH list ${'element '.repeat(2_000)}last`, 'SWAPDB 15 3', 'SET k 15');
    for (let i = 0; i < 12; i++) client.call('INCR k');
    const stateOf = (name: string): unknown => {
      const { databases, replica } = groupOf(nodes, name).machine;
      const contents = databases.filled.map(each => [
        each.dbIndex,
        each.bytes,
        each.swappedAt,
        Float64Array.from({ length: SLOT_COUNT }, (_, slot) => each.removedAt.get(slot)),
      ]);
      return [replica.header.digest, contents, databases.at(2).versionOf(Buffer.from('stale'))];
    };
    restart('n3');
    expect(stateOf('n3')).toEqual(stateOf('n1'));
    nodes.kill('n3');
    restart('n3');
    expect(stateOf('n3')).toEqual(stateOf('n1'));
    expect(new StrongClient(nodes, 'n3').callAll('LLEN list', 'SELECT 15', 'INCR k')).toBe(':2001 +OK :28');
  });

  it('is usable if a voter is lost before the first write', () => {
    const nodes = threeStrong(WIDE);
    nodes.kill('n3');
    nodes.advance(3_000);
    expect(new StrongClient(nodes, 'n1').callAll('SELECT 9', 'INCR n')).toBe('+OK :1');
  });

  it('refuses FLUSHALL and scripts on a node that has not learned the log version', SLOW, () => {
    const nodes = threeStrong(WIDE);
    const client = new StrongClient(nodes, 'n1');
    client.callAll('SET k 3', 'SELECT 7', 'SET k 7');
    nodes.lost = ({ to, bytes }) => to === 'n4' && bytes[0] === MessageType.strong;
    nodes.add('n4', { keyspaces: [EVENTUAL, WIDE], expectNodes: 9 });
    for (const name of NAMES) nodes.link(name, 'n4');
    nodes.advance(5_000);
    const late = [new StrongClient(nodes, 'n4'), new StrongClient(nodes, 'n4')];
    late[0]!.send('FLUSHALL');
    late[1]!.send(['EVAL', "redis.call('DEL', 'k') redis.call('SELECT', 7)", '0']);
    nodes.advance(3_000);
    nodes.lost = () => false;
    nodes.advance(2_000);
    for (const each of late) expect(each.replies()).toMatch(/^-UNAVAILABLE/);
    expect(client.callAll('EXISTS k', 'SELECT 3', 'EXISTS k')).toBe(':1 +OK :1');
  });

  it('redelivers an element to the database that it came from', SLOW, () => {
    const nodes = threeStrong({ ...WIDE, redeliveryWindowMs: 1_000 });
    const { leader } = groupSeenBy(nodes, 'n1');
    const doomed = NAMES.find(name => name !== leader)!;
    const producer = new StrongClient(nodes, leader!);
    producer.callAll('SELECT 7', 'RPUSH q confirmed lost');
    expect(new StrongClient(nodes, doomed).callAll('SELECT 7', 'BLPOP q 0', 'BLPOP q 0')).toMatch(/lost$/);
    nodes.kill(doomed);
    nodes.advance(GRACE_MS + 3_000);
    expect(producer.call('LRANGE q 0 -1')).toBe('*1\r\n$4\r\nlost\r\n');
  });

  it('does not redeliver an element because its database was swapped before the confirmation', SLOW, () => {
    const nodes = threeStrong({ ...WIDE, redeliveryWindowMs: 1_000 });
    const client = new StrongClient(nodes, 'n1');
    new StrongClient(nodes, 'n2').callAll('RPUSH q job', 'BLPOP q 0');
    client.call('SWAPDB 3 4');
    nodes.advance(GRACE_MS + 3_000);
    expect(client.callAll('DBSIZE', 'SELECT 4', 'DBSIZE')).toBe(':0 +OK :0');
  });

  it('gives no default TTL to a persistent key that moves', SLOW, () => {
    const client = new StrongClient(threeStrong({ ...WIDE, ttlMs: 100_000 }), 'n1');
    for (const create of ['SET k v', 'RPUSH k v', `RPUSH k ${'v '.repeat(3_000)}v`]) {
      client.callAll('SELECT 3', 'FLUSHALL', create, 'PERSIST k', 'RENAME k a', 'COPY a b', 'MOVE b 4');
      expect(client.callAll('TTL a', 'SELECT 4', 'TTL b')).toBe(':-1 +OK :-1');
    }
  });

  it('removes expired keys and fields whose names together do not fit into a log entry', SLOW, () => {
    const nodes = new Nodes({ keyspaces: [EVENTUAL, { ...STRONG, lastDb: 15 }] }).bootstrap(1, 3_000);
    const client = new StrongClient(nodes, 'n1');
    for (const command of ['SET # v PX 1000', 'HSETEX # PX 1000 FIELDS 1 f v']) {
      for (let i = 0; i < 130; i++) {
        client.send(command.replace('#', String(i).padEnd(MAX_KEY_BYTES, 'k')));
        nodes.settle();
      }
      expect(groupOf(nodes, 'n1').machine.databases.keyCount).toBe(130);
      nodes.nowMs += 1_000;
      nodes.advance(1_000);
      expect(groupOf(nodes, 'n1').machine.databases.keyCount).toBe(0);
    }
  });

  it('keeps one copy of its keys on disk when a new leader takes over a partial snapshot', SLOW, () => {
    const nodes = new Nodes({ keyspaces: [EVENTUAL, WIDE] });
    const disk = nodes.diskOf('n3');
    nodes.add('n1', { engines: withShortLogs });
    nodes.add('n2');
    nodes.add('n3', {}, { disk });
    nodes.linkAll();
    nodes.advance(5_000);
    groupOf(nodes, groupSeenBy(nodes, 'n1').leader!).transferLeadership(groupOf(nodes, 'n1').id);
    nodes.advance(1_000);
    nodes.lost = ({ to }) => to === 'n3';
    const client = new StrongClient(nodes, 'n1');
    for (let i = 0; i < 12; i++) client.call(`SET k${i} ${'v'.repeat(50_000)}`);
    let chunks = 0;
    nodes.lost = ({ from, to, bytes }) => from === 'n1' && to === 'n3' && bytes.length > 40_000 && ++chunks > 1;
    nodes.advance(2_000);
    const keysOn = (side: 0 | 1): number => {
      let count = 0;
      const visitor = { entry: () => void count++, damaged: () => {}, end: () => {} };
      disk.scan(...datasetRanges('records', side, 3)[0]!, visitor);
      nodes.advance(100);
      return count;
    };
    expect(keysOn(1)).toBeGreaterThan(0);
    nodes.kill('n1');
    nodes.advance(5_000);
    expect(groupOf(nodes, 'n3').machine.databases.keyCount).toBe(12);
    expect([keysOn(0), keysOn(1)]).toEqual([0, 12]);
  });

  it('allocates nothing for databases that are only read', () => {
    const nodes = threeStrong(WIDE);
    const client = new StrongClient(nodes, 'n1');
    for (const db of [4, 15]) client.callAll(`SELECT ${db}`, 'GET k', 'DBSIZE', 'SCAN 0', 'WATCH k', 'BLPOP q 0.01');
    expect(NAMES.map(name => groupOf(nodes, name).machine.databases.all.length)).toEqual([1, 1, 1]);
  });

  it('cannot be entered or left inside a transaction', () => {
    const client = new StrongClient(threeStrong(WIDE), 'n1');
    expect(client.callAll('MULTI', 'SELECT 0', 'EXEC')).toMatch(/SELECT 0 cannot run in a transaction.*EXECABORT/);
    expect(client.callAll('SET k v', 'MOVE k 0')).toBe('+OK -ERR DB index is out of range');
    expect(client.callAll('SELECT 0', 'MULTI', 'SELECT 9')).toMatch(/SELECT 9 cannot run in a transaction/);
  });
});
