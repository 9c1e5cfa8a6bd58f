import { expect, it } from 'vitest';
import { fill } from '../e2e/mirror-load.ts';
import { createCluster, ON_DISK, untilConverged } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { extractRelease } from './old-program.ts';

/** More than either version stages. */
const KEYS = 12_000;
const VALUE_BYTES = 8_000;

it.each([
  ['A node of 0.8.0 catches up with this version', 1],
  ['This version catches up with a node of 0.8.0', 0],
])('%s in a mirror keyspace', async (_, oldIndex) => {
  const cluster = await createCluster(2, ON_DISK);
  const [old, lagging] = [cluster.nodes[oldIndex]!, cluster.nodes[1]!];
  old.program = extractRelease('0.8.0');
  await cluster.start();
  const [writer, reader] = [cluster.client(0, 2), cluster.client(1, 2)];
  await reader.mset('kept', 'v', 'deleted', 'v');
  await reader.hset('hash', 'kept', 'v', 'deleted', 'v');
  await reader.incrby('hits', 500);
  await lagging.end('SIGTERM');

  await fill(writer, KEYS, VALUE_BYTES);
  await Promise.all([writer.del('deleted', 'missing'), writer.hdel('hash', 'deleted', 'missing'), writer.incr('hits')]);
  lagging.start();
  await until('n2 has caught up', async () => (await reader.dbsize()) === KEYS + 3);
  expect(await reader.mget('kept', 'deleted', 'hits')).toEqual(['v', null, '501']);
  expect(await reader.hgetall('hash')).toEqual({ kept: 'v' });
  await untilConverged(reader, 2);
  for (const { output } of cluster.nodes) expect(output).not.toMatch(/malformed|cannot read/i);
});
