import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import type { NodeOptions } from '../../../src/node/options/node-options.ts';
import { leaderlessOf } from '../../../src/sim/checkers/stored-keyspace.ts';
import { asRelease080 } from '../../node/test-nodes.ts';
import { CrdtNodes } from '../../records/crdt/crdt-nodes.ts';
import { EVENTUAL, QUORUM } from '../test-network.ts';

const OPTIONS: Partial<NodeOptions> = {
  keyspaces: [EVENTUAL, QUORUM].map(policy => ({ ...policy, coordinator: 'first' }) as const),
};

/** Keys of different slots whose first owner is this node. */
function keysAt(nodes: CrdtNodes, name: string, count: number): readonly string[] {
  const keys = Array.from({ length: 20 * count + 20 }, (_, i) => `key:${i}`);
  return keys.filter(key => nodes.ownersOf(key)[0] === name).slice(0, count);
}

const forwardsOf = (nodes: CrdtNodes, name: string): number => leaderlessOf(nodes.node(name))!.forwarder.pendingCount;

const ON_ONE_KEY = ['SET $ 5', 'INCR $', 'EXPIRE $ 100', 'SET $ 1 NX', 'INCRBY $ 10', 'PERSIST $', 'GETDEL $'];
const REPLIES = '+OK :6 :1 $-1 :16 :1 $2 16';
const onKey = (key: string): readonly string[] => ON_ONE_KEY.map(line => line.replace('$', key));

describe.each([0, 1])('in database %i', db => {
  it('a socket read sends one message to each owner', () => {
    const nodes = new CrdtNodes(3, OPTIONS);
    const keys = [...keysAt(nodes, 'n2', 10), ...keysAt(nodes, 'n3', 10)].sort();
    const client = nodes.at('n1', db);
    expect(client.sendTogether(keys.map((key, i) => `INCRBY ${key} ${i}`))).toBe(20);
    expect(forwardsOf(nodes, 'n1')).toBe(2);
    nodes.settle();
    expect(client.received()).toBe(keys.map((_, i) => `:${i}`).join(' '));
  });

  it('the writes of one key travel together, and run in order', () => {
    const nodes = new CrdtNodes(3, OPTIONS);
    const client = nodes.at('n1', db);
    expect(client.sendTogether(onKey(keysAt(nodes, 'n2', 1)[0]!))).toBe(ON_ONE_KEY.length);
    nodes.settle();
    expect(client.received()).toBe(REPLIES);
  });

  it('no command on a key overtakes its run', () => {
    const nodes = new CrdtNodes(3, OPTIONS);
    const [key, hash] = keysAt(nodes, 'n2', 2);
    const lines = [`SET ${key} a`, `GETEX ${key}`, `SET ${key} b`, `GET ${key}`, `APPEND ${key} c`, `GETSET ${key} d`];
    const ofHash = [`HSET ${hash} f 1`, `HINCRBY ${hash} f 2`, `HGETDEL ${hash} FIELDS 1 f`, `HSETNX ${hash} f 4`];
    expect(nodes.at('n1', db).pipeline([...lines, ...ofHash])).toBe('+OK $1 a +OK $1 b :2 $2 bc :1 :3 *1 $1 3 :1');
  });

  it('a run that its owner declines goes to the next, and runs once', () => {
    const nodes = new CrdtNodes(3, OPTIONS);
    const keys = keysAt(nodes, 'n2', 6);
    const client = nodes.at('n1', db);
    client.sendTogether(keys.flatMap(key => [`INCR ${key}`, `INCRBY ${key} 10`]));
    nodes.node('n2').beginShutdown();
    nodes.advance(300);
    expect(client.received()).toBe(keys.map(() => ':1 :11').join(' '));
    expect(nodes.replies(db, `MGET ${keys.join(' ')}`)).toEqual([keys.map(() => '11').join(' ')]);
  });

  it('every write of a run whose owner is lost may yet appear', () => {
    const nodes = new CrdtNodes(3, OPTIONS);
    const client = nodes.at('n1', db);
    client.sendTogether(keysAt(nodes, 'n2', 3).map(key => `INCR ${key}`));
    nodes.disconnect('n2');
    expect(client.received().match(/UNAVAILABLE coordinator n2 was lost; the write may yet appear/g)).toHaveLength(3);
  });

  it('a session reads what its run has written, though its own node has not received it', () => {
    const nodes = new CrdtNodes(3, OPTIONS);
    const [own, other] = [keysAt(nodes, 'n1', 20), keysAt(nodes, 'n2', 3)];
    const client = nodes.at('n1', db);
    client.pipeline([...own, ...other].map(key => `SET ${key} old`));
    nodes.isRefused = ({ from, to, bytes }) =>
      from === 'n2' && to === 'n1' && bytes[0] !== MessageType.readReply && bytes.includes('new');
    client.pipeline(other.map(key => `SET ${key} new`));
    expect(client.pipeline(other.map(key => `GET ${key}`))).toBe('$3 new $3 new $3 new');
  });

  it('a node of 0.8.0 gets one write at a time', () => {
    const nodes = asRelease080(() => new CrdtNodes(3, OPTIONS));
    const lines = onKey(keysAt(nodes, 'n2', 1)[0]!);
    const client = nodes.at('n3', db);
    expect(client.sendTogether(lines)).toBe(1);
    expect(client.pipeline(lines.slice(1))).toBe(REPLIES);
  });

  it.each(['SET $ v PX 2000', 'SET $ v NX PX 2000', 'PSETEX $ 2000 v', 'PEXPIRE $ 2000', 'GETEX $ PX 2000'])(
    '%s lasts as long by the clock of its owner',
    line => {
      const nodes = new CrdtNodes(3, OPTIONS);
      const [key] = keysAt(nodes, 'n2', 1);
      nodes.wallOffsetsMs.set('n1', -1_500);
      const client = nodes.at('n1', db);
      if (!line.includes('NX')) client.call(`SET ${key} old`);
      client.call(line.replace('$', key!));
      expect(nodes.at('n2', db).call(`PTTL ${key}`)).toBe(':2000');
    },
  );

  it('a Unix time is not moved to the clock of its owner', () => {
    const nodes = new CrdtNodes(3, OPTIONS);
    const [a, b] = keysAt(nodes, 'n2', 2);
    nodes.wallOffsetsMs.set('n1', -1_500);
    const lines = [`SET ${a} v PXAT 4000000000000`, `SET ${b} v`, `PEXPIREAT ${b} 4000000000001`];
    const replies = nodes.at('n1', db).pipeline([...lines, `PEXPIRETIME ${a}`, `PEXPIRETIME ${b}`]);
    expect(replies).toBe('+OK +OK :1 :4000000000000 :4000000000001');
  });
});

it('the replies to a socket read wait for its runs, but not for those of a later one', () => {
  const nodes = new CrdtNodes(3, OPTIONS);
  const [[own], [other, later]] = [keysAt(nodes, 'n1', 1), keysAt(nodes, 'n2', 2)];
  const client = nodes.at('n1', 0);
  const { session } = client;
  session.received(1);
  client.sendTogether([`SET ${own} v`, `SET ${other} v`]);
  expect(session.holdsOutput).toBe(true);
  nodes.settle();
  session.received(1);
  client.sendTogether([`SET ${later} v`]);
  expect([session.holdsOutput, client.received()]).toEqual([false, '+OK +OK']);
});

it('COTERIE KEYSPACES promises no first owner of an eventual keyspace while a member may run 0.8.0', () => {
  const nodes = asRelease080(() => new CrdtNodes(3, OPTIONS));
  const coordinators = () =>
    nodes
      .at('n3', 0)
      .call('COTERIE KEYSPACES')
      .match(/(?<=coordinator \$\d )\w+/g);
  expect(coordinators()).toEqual(['any', 'first']);
  nodes.outdated.clear();
  nodes.advance(3_000);
  expect(coordinators()).toEqual(['first', 'first']);
});
