// @module-tag heavy
/** @module-tag slow */
import { expect, it } from 'vitest';
import { hashTagOf, SLOT_COUNT } from '../../src/protocol/redis/slots.ts';
import { isLong } from '../support/long.ts';
import { ON_DISK, PRESET, startCluster, type TestCluster } from './test-cluster.ts';

/** `KEYS=300000 KEY_MB=500` measures a resharding of realistic size. */
const KEYS = Number(process.env['KEYS'] ?? 20_000);
const KEY_MB = Number(process.env['KEY_MB'] ?? 20);

/** Reshards from one shard to two, repeats the request meanwhile, and prints how long the requests took. */
async function reshardDuring(cluster: TestCluster, request: (n: number) => Promise<void>): Promise<void> {
  const beganMs = performance.now();
  let isDone = false;
  const resharding = cluster.cli('reshard', '--db', '0', '--shards', '2').finally(() => {
    isDone = true;
  });
  const times: number[] = [];
  while (!isDone) {
    const sinceMs = performance.now();
    await request(times.length + 1);
    times.push(Math.round(performance.now() - sinceMs));
  }
  expect(await resharding).toMatchObject({ status: 0 });
  times.sort((a, b) => a - b);
  const [medianMs, p99Ms, maxMs] = [0.5, 0.99, 1].map(share => times[Math.ceil(share * times.length) - 1]);
  console.info({
    seconds: Math.round((performance.now() - beganMs) / 1000),
    requests: times.length,
    medianMs,
    p99Ms,
    maxMs,
  });
}

it('counts every key once while slots move', async () => {
  const cluster = await startCluster(3, [PRESET, ON_DISK]);
  const client = cluster.client(1);
  for (let from = 0; from < KEYS; from += 1_000)
    await client.mset(Array.from({ length: 1_000 }, (_, i) => [`key:${from + i}`, 'x'.repeat(100)]).flat());
  // DBSIZE waits for every frozen slot, so it meets each pause.
  await reshardDuring(cluster, async () => expect(await client.dbsize()).toBe(KEYS));
});

it.each(isLong ? ['list', 'string'] : ['list'])(
  'moves a large %s while a client of its slot waits, and serves other slots',
  async type => {
    const cluster = await startCluster(3, [PRESET, ON_DISK]);
    const [client, other] = [cluster.client(1), cluster.client(2)];
    const key = hashTagOf(0);
    const item = (i: number): string => String(i).padEnd(1_000);
    if (type === 'string') await client.set(key, Buffer.alloc(KEY_MB * 1e6, 'abcdefg'));
    else
      for (let mb = 0; mb < KEY_MB; mb++)
        await client.rpush(key, ...Array.from({ length: 1_000 }, (_, i) => item(1_000 * mb + i)));
    const sample = (): Promise<unknown> =>
      Promise.all(
        type === 'string'
          ? [client.strlen(key), client.getrange(key, -99, -1)]
          : [client.llen(key), client.lindex(key, -1)],
      );
    const before = await sample();
    const residentMib: number[] = [];
    let waiting: Promise<void> | undefined;
    await reshardDuring(cluster, async n => {
      waiting ??= sample().then(found => {
        expect(found).toEqual(before);
        waiting = undefined;
      });
      expect(await other.incr(hashTagOf(SLOT_COUNT - 1))).toBe(n);
      residentMib.push(Math.round(Number(/used_memory_rss:(\d+)/.exec(await other.info('memory'))![1]) / 2 ** 20));
    });
    await waiting;
    expect(await sample()).toEqual(before);
    console.info({ residentMib: residentMib[0], peakMib: residentMib.reduce((a, b) => Math.max(a, b)) });
  },
);
