// A cluster whose disks are all deleted comes back from S3. MEGABYTES sets the size of its data.
import { createCipheriv } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { CoterieProcess, coterie } from '../cli/coterie-process.ts';
import { temporaryDir } from '../cli/server-process.ts';
import { bytesIn, documented, untilArchived } from '../e2e/archives.ts';
import { ON_DISK, PRESET, startCluster } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { startS3 } from './s3-server.ts';

const MEGABYTES = Number(process.env['MEGABYTES'] ?? 2_000);
const ZEROS = Buffer.alloc(10_000);
const KEYS_PER_MEGABYTE = 100;

const keysOf = (megabyte: number): string[] =>
  Array.from({ length: KEYS_PER_MEGABYTE }, (_, i) => `key:${megabyte}:${i}`);
/** It cannot be compressed. */
const valueAt = (key: string): Buffer => createCipheriv('aes-128-ctr', key.padEnd(16), Buffer.alloc(16)).update(ZEROS);

const FLAGS = [PRESET, ON_DISK, '--request-timeout', '30s'];

it(`restores ${MEGABYTES} MB from S3, to the second before a FLUSHALL`, { timeout: 3_600_000 }, async () => {
  const rclone = await startS3();
  const disks = temporaryDir();
  const paths = { '/mnt/archive': join(disks, 'archive'), '/mnt/fetched': temporaryDir() };
  const lost = await startCluster(3, [FLAGS, '--archive-dir', paths['/mnt/archive']]);
  const writer = lost.client(0);
  const untilAllArchived = () => Promise.all(lost.nodes.map(({ port }) => untilArchived(port)));
  const upload = (): Promise<void> => rclone(documented('--immutable', paths));
  await untilAllArchived();
  for (let megabyte = 0; megabyte < MEGABYTES; megabyte++) {
    const pairs = keysOf(megabyte).flatMap(key => [key, valueAt(key)]);
    await until('the keys are written', async () => (await writer.mset(...pairs)) === 'OK');
    if (megabyte === MEGABYTES >> 1) await upload();
  }
  await untilAllArchived();
  for (let i = 0; i < 30; i++) await Promise.all([writer.set('clock', Date.now()), pause(100)]);
  const lastWriteMs = Number(await writer.get('clock'));
  await writer.flushall();
  await writer.set('later', 1);
  await untilAllArchived();
  await upload();
  await lost.close();
  rmSync(disks, { recursive: true });

  await rclone(documented('copy s3:', paths));
  const listed = await coterie(documented('--verify', paths));
  expect(listed).toMatchObject({ status: 0, stderr: expect.not.stringContaining('chain') });
  const time = /^flush after (\S+): database 0 on /m.exec(listed.stdout)![1]!;
  const cluster = await startCluster(3, FLAGS);
  const startedMs = performance.now();
  const restore = new CoterieProcess([...documented('latest', { ...paths, latest: time }), '-p', String(cluster.port)]);
  expect((await restore.ended).status, restore.output).toBe(0);
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  console.log(
    `${listed.stdout}${restore.output}${bytesIn(paths['/mnt/fetched'])} bytes of archive, restored in ${seconds} s`,
  );

  const reader = cluster.client(1);
  expect(await reader.dbsize()).toBe(MEGABYTES * KEYS_PER_MEGABYTE + 1);
  expect(lastWriteMs - Number(await reader.get('clock'))).toBeLessThan(1_000);
  for (let megabyte = 0; megabyte < MEGABYTES; megabyte++) {
    const keys = keysOf(megabyte);
    const values = await reader.mgetBuffer(keys);
    expect(keys.filter((key, i) => !values[i]?.equals(valueAt(key)))).toEqual([]);
  }
});
