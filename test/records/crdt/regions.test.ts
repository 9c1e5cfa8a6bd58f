import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { MAX_MAPPED_FIELDS } from '../../../src/storage/records/field-map.ts';
import { RegionNodes } from '../../node/region-nodes.ts';
import { SLOW, seedCount } from '../../support/long.ts';
import { plain } from './crdt-nodes.ts';
import { type FieldCommand, valueByDefinition } from './field-model.ts';

const LATE_MS = 2_000_000_000_000;
const TYPES = {
  hash: { set: 'HSET $k $f $n', add: 'HINCRBY $k $f $n', delete: 'HDEL $k $f', read: 'HGET $k $f' },
  zset: { set: 'ZADD $k $n $f', add: 'ZINCRBY $k $n $f', delete: 'ZREM $k $f', read: 'ZSCORE $k $f' },
  set: { set: 'SADD $k $f', add: 'SADD $k $f', delete: 'SREM $k $f', read: 'SISMEMBER $k $f' },
} as const;

/**
 * `small` stays a field map. `growing` exceeds its size when the regions merge, and is promoted by the next write.
 * `counted` is promoted by one region.
 */
const KEYS = (['hash', 'zset', 'set'] as const).flatMap(type =>
  ['small', 'growing', 'counted', 'expiring'].map(kind => ({ type, kind, name: `${kind}:${type}` })),
);

/** The commands on each field, by key and field. */
type History = Map<string, ReadonlySet<FieldCommand>>;

it.each(Array.from({ length: seedCount(50, 1) }, (_, i) => i + 1))(
  'Two regions that write collections through a partition end equal to the model: seed %i',
  SLOW,
  seed => {
    const random = new SeededRandom(seed);
    const below = (bound: number): number => random.uint32() % bound;
    const nodes = new RegionNodes('a1 a2 b1 b2').form();
    let stamp = 0;

    function write(
      node: string,
      history: History,
      { type, name }: (typeof KEYS)[number],
      field: string,
      kind: FieldCommand['kind'],
    ): void {
      const number = 1 + below(100);
      const line = TYPES[type][kind].replace('$k', name).replace('$f', field).replace('$n', `${number}`);
      expect(nodes.call(node, line)).not.toMatch(/^-/);
      nodes.advance(20);
      const seen = history.get(`${name} ${field}`) ?? new Set();
      const isNew = valueByDefinition(seen) === undefined;
      const command = {
        kind: type === 'set' && kind === 'add' ? 'set' : kind,
        number,
        stamp: ++stamp,
        actor: node,
        seen,
      } as const;
      if (kind !== 'delete' || !isNew) history.set(`${name} ${field}`, new Set([...seen, command]));
    }

    const before: History = new Map();
    for (const key of KEYS) for (const field of ['f0', 'f1', 'f2']) write('a1', before, key, field, 'set');
    nodes.call('a1', 'HSET fields soon 1 extended 1 overwritten 1');
    nodes.advance(1_000);
    nodes.cut('a');
    const sides = { a: new Map(before), b: new Map(before) };
    for (let step = 0; step < 0.7 * MAX_MAPPED_FIELDS; step++)
      for (const [region, history] of Object.entries(sides))
        for (const key of KEYS) {
          const node = `${region}${1 + below(2)}`;
          const kind = key.kind === 'counted' && region === 'a' && below(3) === 0 ? 'add' : below(3) ? 'set' : 'delete';
          if (key.kind === 'growing') write(node, history, key, `${region}${step}`, 'set');
          else write(node, history, key, `f${below(5)}`, kind);
        }
    nodes.call('a1', 'HPEXPIRE fields 100 FIELDS 3 soon extended overwritten');
    nodes.advance(1_000);
    for (const line of [`HPEXPIREAT fields ${LATE_MS} FIELDS 1 extended`, 'HSET fields overwritten 2'])
      nodes.call('b1', line);
    for (const key of KEYS.filter(({ kind }) => kind === 'expiring')) {
      write('b1', sides.b, key, 'f0', 'set');
      nodes.call('b1', `EXPIRE ${key.name} 5`);
    }
    nodes.heal('a');
    nodes.advance(30_000);
    for (const key of KEYS.filter(({ kind }) => kind === 'growing')) write('b1', sides.b, key, 'last', 'set');
    nodes.advance(1_000);

    for (const node of nodes.nodes.keys()) {
      for (const id of new Set([...sides.a.keys(), ...sides.b.keys()])) {
        const [name, field] = id.split(' ') as [string, string];
        const { type, kind } = KEYS.find(key => key.name === name)!;
        const commands = new Set([...(sides.a.get(id) ?? []), ...(sides.b.get(id) ?? [])]);
        const value = kind === 'expiring' ? undefined : valueByDefinition(commands);
        const expected = type === 'set' ? `:${value === undefined ? 0 : 1}` : (value ?? '$-1');
        const reply = nodes.call(node, TYPES[type].read.replace('$k', name).replace('$f', field));
        expect([node, id, reply === '$-1' ? reply : plain(reply)]).toEqual([node, id, expected]);
      }
      expect(plain(nodes.call(node, 'HPEXPIRETIME fields FIELDS 3 soon extended overwritten'))).toBe(
        `:-2 :${LATE_MS} :-1`,
      );
      const { index } = storedKeyspace(nodes.node(node), 0)!.collections.records;
      const isMap = (name: string): number | undefined => index!.statsOf(Buffer.from(name))?.isMap;
      expect(['small:hash', 'growing:hash', 'counted:hash', 'expiring:hash'].map(isMap)).toEqual([1, 0, 0, undefined]);
    }
  },
);

it('A large sorted set is ranked in both regions, and its deletion spares what the other one has added', SLOW, () => {
  const nodes = new RegionNodes('a1 b1').form();
  for (let first = 0; first < 10_500; first += 3_500)
    nodes.call('a1', `ZADD z ${Array.from({ length: 3_500 }, (_, i) => `${first + i} m${first + i}`).join(' ')}`);
  nodes.advance(2_000);
  expect(nodes.call('b1', 'ZREVRANK z m0')).toBe(':10499');
  nodes.cut('a');
  for (const line of ['ZINCRBY z 1 m100', 'ZADD z 2 new']) nodes.call('b1', line);
  expect(nodes.call('a1', 'DEL z')).toBe(':1');
  nodes.heal('a');
  nodes.advance(30_000);
  for (const node of ['a1', 'b1']) expect(plain(nodes.call(node, 'ZRANGE z 0 -1 WITHSCORES'))).toBe('m100 1 new 2');
});
