// @module-tag slow
// @module-tag heavy
import { expect, it } from 'vitest';
import { peakResidentMibOf } from '../support/resident-memory.ts';
import { until } from '../support/until.ts';
import { fill, mirrorStatus } from './mirror-load.ts';
import { ON_DISK, startCluster, untilConverged } from './test-cluster.ts';

const KEYS = Number(process.env['KEYS'] ?? 30_000);
const VALUE_BYTES = Number(process.env['VALUE_BYTES'] ?? 8_000);
const INTERRUPTIONS = 4;
const DEADLINE_MS = 1_800_000;

it('A mirror node catches up within its container, although it is killed and cut off meanwhile', {
  timeout: 2 * DEADLINE_MS,
}, async () => {
  const cluster = await startCluster(2, ({ name }) => ['--fault-commands', 'yes', name === 'n2' ? ON_DISK : []]);
  const lagging = cluster.nodes[1]!;
  const [writer, reader] = [cluster.client(0, 2), cluster.client(1, 2)];
  await reader.incrby('hits', 500);
  await lagging.end('SIGTERM');
  await fill(writer, KEYS, VALUE_BYTES);

  let peakMib = 0;
  const startedMs = performance.now();
  lagging.start();
  for (let i = 1; i <= INTERRUPTIONS; i++) {
    const isDue = async () => (await mirrorStatus(reader)).keys > (KEYS * (i + 2)) / (INTERRUPTIONS + 6);
    await until(`interruption ${i}`, isDue, DEADLINE_MS, 10);
    peakMib = Math.max(peakMib, peakResidentMibOf(lagging.pid));
    if (i % 2 === 0) {
      await lagging.end('SIGKILL');
      lagging.start();
      continue;
    }
    await writer.call('COTERIE', 'NODE', 'DOWN', 'n2');
    await expect(reader.incr('hits')).rejects.toThrow(/^LOADING/);
    await writer.call('COTERIE', 'NODE', 'UP', 'n2');
  }
  await until('n2 has caught up', async () => (await reader.dbsize()) === KEYS + 1, DEADLINE_MS, 100);
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  expect([await reader.incr('hits'), await reader.strlen(`key:${KEYS - 1}`)]).toEqual([501, VALUE_BYTES]);
  await untilConverged(reader, 2);

  peakMib = Math.max(peakMib, peakResidentMibOf(lagging.pid));
  const { usedMib } = await mirrorStatus(reader);
  // The size of a container by docs/using/eviction.md.
  const capMib = Math.round(384 + 1.25 * usedMib);
  console.info(`${KEYS} keys, ${usedMib} MiB: caught up in ${seconds} s, with at most ${peakMib} of ${capMib} MiB`);
  expect(peakMib).toBeLessThanOrEqual(capMib);
});
