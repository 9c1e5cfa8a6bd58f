import { expect, it } from 'vitest';
import { assertSuccessor, FIRST_MAP, runsAfter, type ShardMap } from '../../../src/strong/machine/shards/shard-map.ts';

const TRANSFER = { first: 0, last: 99, from: 0, to: 1 };
const RESIZED: ShardMap = {
  ...FIRST_MAP,
  version: 1,
  wanted: 2,
  nextId: 2,
  shards: [0, 1].map(id => ({ id, voters: [] })),
};
const FROZEN: ShardMap = { ...RESIZED, version: 2, transfer: TRANSFER };
const MOVED: ShardMap = { ...RESIZED, version: 3, runs: runsAfter(FROZEN, TRANSFER) };

it.for([
  ['gives away slots that were not frozen', RESIZED, MOVED],
  ['gives away more than was frozen', FROZEN, { ...MOVED, runs: runsAfter(FROZEN, { ...TRANSFER, last: 100 }) }],
  ['freezes slots of another shard', MOVED, { ...MOVED, version: 4, transfer: TRANSFER }],
  ['retires a shard that has slots', MOVED, { ...MOVED, version: 4, shards: FIRST_MAP.shards }],
] as const)('no map is committed that %s', ([, map, next]) => {
  assertSuccessor(RESIZED, FROZEN);
  assertSuccessor(FROZEN, MOVED);
  expect(() => assertSuccessor(map, next)).toThrow(/^Cannot/);
});
