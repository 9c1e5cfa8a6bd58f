import { expect, it } from 'vitest';
import { ShardedNodes } from '../strong/shards/sharded-nodes.ts';
import { SLOW } from '../support/long.ts';

const DOCUMENTS = 3_500;

it('FT.DROPINDEX DD is atomic, so it spares the documents that SWAPDB brings in meanwhile', SLOW, () => {
  const nodes = new ShardedNodes({ shards: 1 }, 1);
  const client = nodes.client('n1', 'FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC');
  const other = nodes.client('n1', 'SELECT 1');
  for (const each of [client, other])
    each.call(`EVAL "for i = 1, ${DOCUMENTS} do redis.call('HSET', 'd:' .. i, 'n', i) end" 0`);
  const dropper = nodes.client('n1');
  nodes.areSlow = true;
  dropper.send('FT.DROPINDEX i DD');
  for (let i = 0; i < 500 && client.ask('DBSIZE') === DOCUMENTS; i++) nodes.advance(20);
  expect([client.call('SWAPDB 0 1'), dropper.pipeline([])]).toEqual(['+OK', '+OK']);
  expect([client.ask('DBSIZE'), other.ask('DBSIZE')]).toEqual([DOCUMENTS, 0]);
});
