// @module-tag slow
import { expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import type { StrongKeyspace } from '../../src/strong/keyspace/strong-keyspace.ts';
import { REPLICAS_DIFFER } from '../../src/strong/member/state-digests.ts';
import { elements, textOf } from '../compatibility/replies.ts';
import { ON_DISK, StrongClient, threeStrong } from './strong-nodes.ts';

const KEYS = ['a', 'b', 'c', 'd'];

type Model = ReadonlySet<string>;
type Operation = (first: Model, others: readonly Model[]) => Model;

const OPERATIONS: Readonly<Record<string, Operation>> = {
  SINTER: (first, others) => new Set([...first].filter(member => others.every(other => other.has(member)))),
  SUNION: (first, others) => new Set([first, ...others].flatMap(set => [...set])),
  SDIFF: (first, others) => new Set([...first].filter(member => !others.some(other => other.has(member)))),
};

it("Large sets are combined like JavaScript's Set, and identically on all replicas", () => {
  const nodes = threeStrong(ON_DISK);
  const client = new StrongClient(nodes, 'n2');
  const random = new SeededRandom(1);
  const below = (bound: number): number => random.uint32() % bound;
  const membersOf = (reply: string): readonly string[] => elements(reply).map(textOf).toSorted();
  const sets = new Map<string, Model>(KEYS.map(key => [key, new Set()]));
  for (let i = 0; i < 25; i++) {
    const key = KEYS[below(4)]!;
    const added = Array.from({ length: below(3) === 0 ? 4_000 : 20 }, () => `member ${below(6_000)}`);
    client.call(['SADD', key, ...added]);
    sets.set(key, new Set([...sets.get(key)!, ...added]));

    const [name, combine] = Object.entries(OPERATIONS)[below(3)]!;
    const names = Array.from({ length: 1 + below(4) }, () => KEYS[below(4)]!);
    const [first, ...others] = names.map(each => sets.get(each)!) as [Model, ...Model[]];
    const expected = combine(first, others);
    const about = `${i}: ${name} ${names.join(' ')}`;
    expect(membersOf(client.call([name, ...names])), about).toEqual([...expected].toSorted());

    const to = KEYS[below(4)]!;
    expect(client.call([`${name}STORE`, to, ...names]), about).toBe(`:${expected.size}\r\n`);
    sets.set(to, expected);

    const popped = new Set(membersOf(client.call(['SPOP', to, `${below(3_000)}`])));
    sets.set(to, new Set([...expected].filter(member => !popped.has(member))));
    expect(membersOf(client.call(['SMEMBERS', to])), about).toEqual([...sets.get(to)!].toSorted());
  }
  nodes.advance(1_000);
  const states = [...nodes.nodes.values()].map(({ cluster }) => {
    const { header, databases } = (cluster!.databases.get(3) as StrongKeyspace).group.machine.replica;
    const [{ digest }, { bytes }] = [header, databases.at(0)];
    return { digest, bytes };
  });
  expect(states).toEqual([states[0], states[0], states[0]]);
  expect(nodes.logged.filter(line => line.includes(REPLICAS_DIFFER))).toEqual([]);
});
