import { describe, expect, it } from 'vitest';
import { randomBelow } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import type { Node } from '../../src/node/node.ts';
import { HyperLogLog, unionOf } from '../../src/protocol/hyperloglog/hyperloglog.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { storedKeyspace } from '../../src/sim/checkers/stored-keyspace.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../dynamo/test-network.ts';
import type { Client } from '../node/linked-nodes.ts';
import { seedRange } from '../sim/seed-range.ts';
import { SLOW } from '../support/long.ts';
import { CrdtNodes } from './crdt/crdt-nodes.ts';

/** @param elements separated by spaces. */
function hyperLogLogOf(elements: string): Buffer {
  const log = HyperLogLog.empty();
  for (const element of elements.split(' ')) if (element !== '') log.add(Buffer.from(element));
  return unionOf([log.invalidateAndGetBytes()]);
}

/** As an argument of a command line. */
const quoted = (bytes: Buffer): string => `"${bytes.toString('hex').replaceAll(/../g, '\\x$&')}"`;

const many = (prefix: string, count: number): string => Array.from({ length: count }, (_, i) => prefix + i).join(' ');

/** The value that the node stores, in hexadecimal. No read repairs it. */
function storedValue(node: Node, db: number, name: string): string | undefined {
  const key = Buffer.from(name);
  const { store } = storedKeyspace(node, db)!;
  const ref = store.find(slotOf(key), store.hashOf(key), key);
  return ref !== 0 && store.records.hasValue(ref) ? store.records.valueView(ref).toString('hex') : undefined;
}

/** The distinct results of `storedValue`. */
function storedValues(nodes: CrdtNodes, db: number, name: string): readonly (string | undefined)[] {
  return [...new Set([...nodes.nodes.values()].map(node => storedValue(node, db, name)))];
}

/** @param elements undefined for a missing key. */
function expectEverywhere(nodes: CrdtNodes, db: number, elements: string | undefined, key = 'k'): void {
  expect(storedValues(nodes, db, key), key).toEqual([elements && hyperLogLogOf(elements).toString('hex')]);
  expect(nodes.at('n1', db).call('COTERIE CONVERGED')).toBe(':0');
}

interface Scenario {
  readonly name: string;
  readonly before?: readonly string[];
  /** Command lines in their order, at n1 or, after `>`, at the partitioned n3. A number lets so many ms pass. */
  readonly during: readonly (string | number)[];
  readonly elements: string | undefined;
  readonly expires?: boolean;
}

const SCENARIOS: readonly Scenario[] = [
  {
    name: 'has the additions of both sides, and its TTL',
    before: ['PFADD k a', 'EXPIRE k 900'],
    during: ['PFADD k b', '> PFADD k c', 'PFADD k d'],
    elements: 'a b c d',
    expires: true,
  },
  {
    name: 'that both sides create has all additions, and the later TTL',
    during: ['PFADD k a b', 'EXPIRE k 900', '> PFADD k b c', '> EXPIRE k 800'],
    elements: 'a b c',
    expires: true,
  },
  {
    name: 'that both sides create keeps the additions of the side that has set no TTL',
    during: ['PFADD k a b', 'PEXPIRE k 500', '> PFADD k b c'],
    elements: 'b c',
  },
  {
    name: 'keeps its elements if a node that has missed an EXPIRE creates it again',
    before: ['PFADD k a b', 'EXPIRE k 8'],
    during: ['EXPIRE k 900', 8_000, '> PFADD k c', '> EXPIRE k 900'],
    elements: 'a b c',
    expires: true,
  },
  {
    name: 'becomes dense if only the union is too large',
    before: ['PFADD k a'],
    during: [`PFADD k ${many('x', 1_200)}`, `> PFADD k ${many('y', 1_200)}`],
    elements: `a ${many('x', 1_200)} ${many('y', 1_200)}`,
  },
  {
    name: 'has what PFMERGE has added on both sides',
    before: ['PFADD {k}1 a', 'PFADD {k}2 b'],
    during: ['PFMERGE k {k}1', '> PFMERGE k {k}2'],
    elements: 'a b',
  },
  {
    name: 'that a SET has written has the additions of both sides',
    before: [`SET k ${quoted(hyperLogLogOf('a'))} EX 900`],
    during: ['PFADD k b', '> PFADD k c'],
    elements: 'a b c',
    expires: true,
  },
  {
    name: 'has the additions of scripts',
    before: ['PFADD k a'],
    during: [
      `EVAL "redis.call('PFADD', 'k', 'b') redis.call('PFADD', 'k', 'c') redis.call('EXPIRE', 'k', 900)" 1 k`,
      `> EVAL "redis.call('PFADD', 'k', 'd')" 1 k`,
    ],
    elements: 'a b c d',
    expires: true,
  },
  {
    name: 'stays deleted although the other side adds to it',
    before: ['PFADD k a'],
    during: ['DEL k', '> PFADD k b'],
    elements: undefined,
  },
  {
    name: 'is replaced by a SET although the other side adds to it',
    before: ['PFADD k a'],
    during: [`SET k ${quoted(hyperLogLogOf('s'))}`, '> PFADD k b'],
    elements: 's',
  },
  {
    name: 'that both sides delete and create has only the new elements of the later one',
    before: ['PFADD k a'],
    during: ['DEL k', 'PFADD k b', '> DEL k', '> PFADD k c'],
    elements: 'c',
  },
  ...['DEL k', 'FLUSHDB', `EVAL "redis.call('DEL', 'k') redis.call('PFADD', 'k', 'b')" 1 k`].map(removal => ({
    name: `that is created again after ${removal.slice(0, 7)} does not get its old elements back`,
    before: ['PFADD k a', 'EXPIRE k 900'],
    during: [removal, 'PFADD k b', '> PFADD k c'],
    elements: 'b',
  })),
  {
    name: 'that is created again after its expiry does not get its old elements back',
    before: ['PFADD k a', 'PEXPIRE k 5000'],
    during: ['> PFADD k c', 6_000, 'PFADD k b'],
    elements: 'b',
  },
  {
    name: 'that both sides create again after its expiry has the new elements of both',
    before: ['PFADD k a', 'PEXPIRE k 5000'],
    during: [6_000, 'PFADD k b', '> PFADD k c'],
    elements: 'b c',
  },
  {
    name: 'that is created after a deletion which its node has missed survives',
    during: ['PFADD k a', 'DEL k', '> PFADD k b'],
    elements: 'b',
  },
];

/** Database 1 refuses writes in a minority, unless the client lowers its levels. */
const isolated = (client: Client, db: number): Client => {
  if (db === 1) expect(client.call('COTERIE CONSISTENCY READ ONE WRITE ONE')).toBe('+OK');
  return client;
};

describe.each([0, 1, 2])('A HyperLogLog in database %i', db => {
  for (const [i, { name, before = [], during, elements, expires = false }] of SCENARIOS.entries())
    it(name, i < 2 ? {} : SLOW, () => {
      const nodes = new CrdtNodes();
      for (const line of before) nodes.at('n2', db).call(line);
      nodes.advance(1_000);
      nodes.whileCut(db, (most, alone) => {
        isolated(alone, db);
        nodes.advance(2_000);
        for (const step of during) {
          nodes.advance(typeof step === 'number' ? step : 20);
          if (typeof step === 'string')
            expect(step.startsWith('>') ? alone.call(step.slice(2)) : most.call(step), step).not.toMatch(/^-/);
        }
      });
      expectEverywhere(nodes, db, elements);
      if (elements !== undefined) expect(nodes.replies(db, 'TTL k').includes(':-1')).toBe(!expires);
    });

  it('is a string', () => {
    const client = new CrdtNodes().at('n1', db);
    expect(client.pipeline(['PFADD k a b', 'PFADD k a', 'TYPE k', 'GETRANGE k 0 3', 'PFCOUNT k'])).toBe(
      ':1 :0 +string $4 HYLL :2',
    );
    expect(client.call('INCR k')).toMatch(/^-ERR value is not an integer/);
    expect(client.pipeline(['DEL k', 'INCR k', 'DEL k', 'PFADD k c', 'PFCOUNT k'])).toBe(':1 :1 :1 :1 :1');
  });

  it('that is corrupted keeps its bytes through a PFADD that does not notice', () => {
    const client = new CrdtNodes().at('n1', db);
    client.call(`SET k ${quoted(Buffer.concat([hyperLogLogOf('a'), Buffer.from('junk')]))}`);
    expect(client.pipeline(['PFADD k b', 'GETRANGE k -4 -1'])).toBe(':1 $4 junk');
  });

  it('still merges, and stays apart from its predecessor, after a restart from disk', SLOW, () => {
    const nodes = CrdtNodes.onDisks();
    nodes.at('n1', db).call('PFADD again old');
    nodes.advance(1_000);
    nodes.disconnect('n3');
    nodes.advance(2_000);
    nodes.at('n1', db).pipeline(['PFADD k a', 'DEL again', 'PFADD again new']);
    isolated(nodes.at('n3', db), db).pipeline(['PFADD k b', 'PFADD again stale']);
    for (let i = 0; i < 2; i++) {
      nodes.restartAll();
      expectEverywhere(nodes, db, 'a b');
      expectEverywhere(nodes, db, 'new', 'again');
    }
  });

  it.for(seedRange(30, 1))('has each acknowledged addition after random partitions: seed %i', SLOW, seed => {
    const random = new SeededRandom(seed);
    const nodes = new CrdtNodes();
    const anyNode = (): string => `n${1 + randomBelow(random, 3)}`;
    const added = [[], [], [], []] as string[][];
    for (let round = 0; round < added.length; round++) {
      const cut = anyNode();
      nodes.disconnect(cut);
      nodes.advance(2_000);
      for (let i = 0; i < 20; i++) {
        const [key, element] = [randomBelow(random, round + 1), `${round}.${i}`];
        expect(isolated(nodes.at(anyNode(), db), db).call(`PFADD k${key} ${element}`)).toMatch(/^:/);
        added[key]!.push(element);
        nodes.advance(20 * randomBelow(random, 3));
      }
      nodes.connect(cut);
      nodes.advance(20 * randomBelow(random, 30));
    }
    nodes.advance(15_000);
    for (const [key, elements] of added.entries())
      expectEverywhere(nodes, db, elements.join(' ') || undefined, `k${key}`);
  });

  it.for(seedRange(30, 1))('converges without the elements that a node has removed: seed %i', SLOW, seed => {
    const random = new SeededRandom(seed);
    const nodes = new CrdtNodes();
    const anyOf = <T>(...choices: readonly T[]): T => choices[randomBelow(random, choices.length)]!;
    // Each has a register of its own.
    const elements = many('e', 60).split(' ');
    const isIn = (value: string | undefined) => (element: string) =>
      value !== undefined && !HyperLogLog.of(Buffer.from(value, 'hex')).add(Buffer.from(element));
    const removed = new Set<string>();
    let cut = 'n1';
    for (const [i, element] of elements.entries()) {
      if (i % 10 === 0) nodes.connect(cut);
      if (i % 10 === 4) {
        cut = anyOf('n1', 'n2', 'n3');
        nodes.disconnect(cut);
        nodes.advance(2_000);
      }
      const name = anyOf('n1', 'n2', 'n3');
      const client = isolated(nodes.at(name, db), db);
      const add = `PFADD k ${element}`;
      const line = anyOf(add, add, add, add, add, add, 'DEL k', 'DEL k', 'FLUSHDB', 'PEXPIRE k 3000', 'PERSIST k');
      const seen = elements.filter(isIn(storedValue(nodes.nodes.get(name)!, db, 'k')));
      const reply = client.call(line);
      if ((line === 'DEL k' && reply === ':1') || reply === '+OK') for (const each of seen) removed.add(each);
      nodes.advance(anyOf(0, 0, 20, 200, 200, 4_000, 12_000));
      if (i % 10 !== 3) continue;
      nodes.advance(15_000);
      const values = storedValues(nodes, db, 'k');
      expect([values.length, client.call('COTERIE CONVERGED')]).toEqual([1, ':0']);
      expect([...removed].filter(isIn(values[0]))).toEqual([]);
    }
  });
});

describe.each([1, 2])('A HyperLogLog in database %i whose tombstone only one replica has collected', SLOW, db => {
  it.for([['DEL k'], ['EXPIRE k 25']])('starts afresh after %s, and keeps its new TTL', ([removal]) => {
    const nodes = new CrdtNodes();
    nodes.wallOffsetsMs.set('n1', 300);
    nodes.at('n2', db).pipeline(['PFADD k old', removal!]);
    const client = nodes.collectOnOneNode(db);
    expect(client.pipeline(['PFADD k new', 'EXPIRE k 900'])).toBe(':1 :1');
    nodes.advance(1_000);
    client.call('COTERIE SYNC');
    expectEverywhere(nodes, db, 'new');
    expect(nodes.replies(db, 'TTL k')).not.toContain(':-1');
  });
});

it.each([0, 1, 2])('A new HyperLogLog in database %i gets the default TTL, and a persistent one none', db => {
  const nodes = new CrdtNodes(3, { keyspaces: [EVENTUAL, QUORUM, MIRROR].map(each => ({ ...each, ttlMs: 900_000 })) });
  const client = nodes.at('n1', db);
  expect(client.pipeline(['PFADD k a', 'TTL k'])).toBe(':1 :900');
  expect(client.pipeline(['PERSIST k', 'PFADD k b', 'TTL k'])).toBe(':1 :1 :-1');
});
