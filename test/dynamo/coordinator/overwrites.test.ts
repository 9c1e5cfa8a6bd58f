import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import type { Mutation } from '../../../src/storage/operations/mutation.ts';
import { RegionNodes } from '../../node/region-nodes.ts';
import { client, three } from '../../node/test-nodes.ts';
import { about, between, only, read, setTo, TestNetwork, WRITTEN } from '../test-network.ts';

const add = (amount: number): Mutation => ({ kind: 'add', amount: String(amount), isInteger: true });

/** n2 and n3 have acknowledged an increment of `c` by 5, which n1 has missed. */
function missedByN1(): TestNetwork {
  const network = new TestNetwork({ nodes: 3 });
  network.lost = about('n1');
  const outcomes = network.write('n2', 'c', add(5));
  network.advance(20);
  expect(only(outcomes).status).toBe('written');
  network.lost = () => false;
  network.sent.length = 0;
  return network;
}

function valuesOf(network: TestNetwork, ...names: readonly string[]): unknown[] {
  const reads = names.map(name => network.get(name, 'c'));
  network.advance(20);
  return reads.map(only);
}

describe('A quorum SET whose coordinator has missed an increment', () => {
  it.each([1, 2, 3, 4])('resets it, whatever the order and the duplicates of messages (seed %i)', seed => {
    const network = missedByN1();
    const outcomes = network.set('n1', 'c', '0');
    network.settle({ seed, copies: 2 });
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(valuesOf(network, 'n1', 'n2', 'n3')).toEqual([read('0'), read('0'), read('0')]);
  });

  it('replies only once a quorum has the reset, which then survives the coordinator', () => {
    const network = missedByN1();
    network.lost = about('n3');
    network.hold(message => between('n1', 'n2')(message) && network.valueAt('n2', 'c') === '105');
    const outcomes = network.set('n1', 'c', '100');
    network.settle();
    expect(outcomes).toEqual([]);
    network.release();
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    network.kill('n1');
    network.lost = () => false;
    expect(valuesOf(network, 'n3', 'n2')).toEqual([read('100'), read('100')]);
  });

  it.each([
    ['an increment', add(1), '101'],
    ['a SET', setTo('7'), '7'],
  ])('does not undo %s that comes between its rounds', (_what, mutation, value) => {
    const network = missedByN1();
    network.hold(message => message.to === 'n1');
    const outcomes = network.set('n1', 'c', '100');
    network.settle();
    network.write('n3', 'c', mutation);
    network.advance(20);
    network.release();
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(valuesOf(network, 'n2')).toEqual([read(value)]);
  });

  it('keeps an increment on top of it that reaches a replica before the SET does', () => {
    const network = missedByN1();
    network.hold(message => message.to === 'n1' || between('n1', 'n3')(message));
    network.lost = between('n2', 'n1');
    const outcomes = network.set('n1', 'c', '100');
    network.settle();
    network.write('n2', 'c', add(1));
    network.advance(60);
    expect(network.valueAt('n3', 'c')).toBe('106');
    network.release();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(valuesOf(network, 'n1', 'n2', 'n3')).toEqual([read('101'), read('101'), read('101')]);
  });

  it('does not hide a later SET from a node whose clock is behind', () => {
    const network = missedByN1();
    network.node('n3').wallOffsetMs = -30;
    network.hold(message => message.to === 'n1');
    network.set('n1', 'c', '0');
    network.advance(20);
    network.lost = between('n1', 'n3');
    network.release();
    network.lost = about('n1');
    const outcomes = network.set('n3', 'c', '777');
    network.advance(60);
    expect(only(outcomes)).toEqual(WRITTEN);
    network.lost = about('n3');
    const reads = network.get('n1', 'c');
    network.advance(60);
    expect(only(reads)).toEqual(read('777'));
  });

  it('leaves it at W = 1, which promises no order', () => {
    const network = missedByN1();
    network.store('n1', 'c', '0', 1, 1);
    expect(valuesOf(network, 'n2')).toEqual([read('5')]);
  });
});

it('A quorum SET of an ordinary key takes one round', () => {
  const network = new TestNetwork({ nodes: 3 });
  network.store('n2', 'c', '1');
  network.sent.length = 0;
  network.store('n1', 'c', '0');
  expect(network.sent.map(({ type }) => type)).toEqual(['replicate', 'replicate', 'replicated', 'replicated']);
});

it('No read sees a SET together with missed increments if its coordinator knows that the key is a counter', () => {
  const network = missedByN1();
  valuesOf(network, 'n1');
  network.lost = about('n1');
  network.write('n2', 'c', add(2));
  network.advance(20);
  network.lost = () => false;
  network.hold(
    message => message.type === 'replicated' && message.to === 'n1' && network.valueAt(message.from, 'c') !== '7',
  );
  const outcomes = network.set('n1', 'c', '100');
  network.settle();
  expect(valuesOf(network, 'n2', 'n3')).toEqual([read('100'), read('100')]);
  network.release();
  expect(only(outcomes)).toEqual(WRITTEN);
});

it('A command that overwrites a key in database 1 replaces the increments and fields that its node has missed', () => {
  const nodes = new RegionNodes('x1 x2 x3').form();
  const missed = (line: string): void => {
    nodes.broken.add('x2>x1');
    expect(nodes.call('x2', line, 1)).toMatch(/^:/);
    nodes.broken.clear();
  };
  for (const [key, overwrite] of Object.entries({ a: 'SET a 0', b: 'MSET b 0 x y', c: 'SETEX c 100 0' })) {
    missed(`INCRBY ${key} 5`);
    expect([nodes.call('x1', overwrite, 1), nodes.call('x3', `GET ${key}`, 1)]).toEqual(['+OK', '$1 0']);
  }
  missed('HSET h f v');
  expect(nodes.call('x1', 'PSETEX h 100 v', 1)).toBe('+OK');
  nodes.advance(200);
  expect(nodes.call('x3', 'HGETALL h', 1)).toBe('*0');
});

it('A SET of a collection keeps the fields of a new collection that replaces it before it has replied', () => {
  const nodes = three();
  const start = (name: string, line: string): (() => string) => {
    const { execute, output } = client(nodes.nodes.get(name)!);
    execute('SELECT 1');
    output();
    execute(line);
    nodes.advance(60);
    return () => output().replaceAll('\r\n', ' ').trim();
  };
  start('n1', 'HSET k old 1');
  // From the SET's read of the fields on, only the other replica reaches n1. So n1 gets the HSET, but not the DEL.
  let queried: string | undefined;
  nodes.hold(({ from, to, bytes }) => {
    if (from === 'n1' && bytes[0] === MessageType.read) queried ??= to;
    return queried !== undefined && (to === 'n1' ? from === queried : from === 'n1' && to !== queried);
  });
  const set = start('n1', 'SET k v');
  const other = queried === 'n2' ? 'n3' : 'n2';
  expect([start(queried!, 'DEL k')(), start(other, 'HSET k new 1')(), set()]).toEqual([':1', ':1', '']);
  nodes.release();
  nodes.advance(100);
  expect([set(), start(other, 'HKEYS k')()]).toEqual(['+OK', '*1 $3 new']);
});

it('A SET in database 1 deletes a field that its node has missed, and that has a higher timestamp', () => {
  const nodes = new RegionNodes('x1 x2 x3').form();
  nodes.wallOffsetsMs.set('x2', 200);
  nodes.lost = ({ to }) => to === 'x1';
  expect(nodes.call('x2', 'HSET h f v', 1)).toBe(':1');
  nodes.lost = () => false;
  expect(nodes.call('x1', 'PSETEX h 500 v', 1)).toBe('+OK');
  nodes.advance(1_000);
  expect(nodes.call('x3', 'HGETALL h', 1)).toBe('*0');
});
