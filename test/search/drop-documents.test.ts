import { describe, expect, it } from 'vitest';
import { ShardedNodes } from '../keyspaces/strong/shards/sharded-nodes.ts';
import { SLOW } from '../support/long.ts';

const CREATE = 'FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC';
const DOCUMENTS = 3_500;

/** Returns once some documents are gone. Three keys are not in the index. */
function startDrop(shards: number, otherIndexes = 0) {
  const nodes = new ShardedNodes({ shards }, 1);
  const client = nodes.client('n1', CREATE, 'HSET d:invalid n none', 'SET d:string 1', 'HSET other n 1');
  for (let i = 0; i < otherIndexes; i++) client.call(`FT.CREATE j${i} PREFIX 1 e: SCHEMA n TAG`);
  for (const tag of 'abcde')
    client.call(`EVAL "for i = 1, ${DOCUMENTS / 5} do redis.call('HSET', KEYS[1] .. i, 'n', i) end" 1 d:{${tag}}`);
  nodes.advance(200);
  const count = (): number => Number(client.ask('DBSIZE')) - 3;
  expect(count()).toBe(DOCUMENTS);
  const dropper = nodes.client('n1');
  nodes.areSlow = true;
  dropper.send('FT.DROPINDEX i DD');
  for (let i = 0; i < 500 && count() === DOCUMENTS; i++) nodes.advance(20);
  return { nodes, client, dropper, count };
}

describe('FT.DROPINDEX DD', SLOW, () => {
  it.for([
    [1, 0],
    [3, 8],
  ] as const)('lets other clients run, with %i shards and %i other indexes', ([shards, others]) => {
    const { client, dropper, count } = startDrop(shards, others);
    expect(client.call('HSET other n 2')).toBe(':0');
    expect(count()).toBeGreaterThan(0);
    expect([dropper.pipeline([]), count()]).toEqual(['+OK', 0]);
  });

  it('misses no document while slots move', () => {
    const { nodes, dropper, count } = startDrop(1);
    nodes.reshard(3);
    expect([dropper.pipeline([]), count()]).toEqual(['+OK', 0]);
  });

  it('stops if another client replaces the index', () => {
    const { client, dropper, count } = startDrop(1);
    client.pipeline(['MULTI', 'FT.DROPINDEX i', `${CREATE} t TEXT`, 'EXEC']);
    expect(dropper.pipeline([])).toMatch(/^-INDETERMINATE .*changed the index/);
    expect(count()).toBeGreaterThan(0);
    expect(client.ask('FT._LIST')).toEqual(['i']);
  });
});
