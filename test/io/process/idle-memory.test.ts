import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { SLOW } from '../../support/long.ts';

const urlOf = (path: string): string => JSON.stringify(new URL(`../../../src/${path}`, import.meta.url));

/** Grows the young generation, then prints its size after each kind of interval. */
const PROGRAM = `
  import { GCProfiler, getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
  import { releaseMemoryWhenIdle } from ${urlOf('io/process/idle-memory.ts')};
  import { workMeter } from ${urlOf('lib/time-slices.ts')};
  let check;
  globalThis.setInterval = action => ((check = action), { unref() {} });
  let clientBytes = 0;
  let dataBytes = 1e8;
  globalThis.data = new ArrayBuffer(dataBytes);
  releaseMemoryWhenIdle(() => clientBytes, () => dataBytes);
  const survivors = [];
  const grow = () => {
    for (let i = 0; i < 2e6; i++) survivors[i % 2e5] = { i };
  };
  grow();
  const sizeAfterCheck = (checks = 1) => {
    while (checks-- > 0) check();
    return getHeapSpaceStatistics().find(space => space.space_name === 'new_space').physical_space_size >> 20;
  };
  workMeter.units++;
  const withKeys = sizeAfterCheck();
  clientBytes += 1e6;
  const withPubSub = sizeAfterCheck();
  clientBytes += 5_000;
  const idle = sizeAfterCheck();
  grow();
  workMeter.units++;
  const betweenBursts = sizeAfterCheck(60);
  const idleAgain = sizeAfterCheck();
  grow();
  workMeter.units++;
  dataBytes = 0;
  const afterDeletion = sizeAfterCheck(2);
  globalThis.request = new ArrayBuffer(2e8);
  globalThis.request = undefined;
  check();
  const afterLargeRequest = getHeapStatistics().external_memory >> 20;
  const profiler = new GCProfiler();
  profiler.start();
  sizeAfterCheck(10);
  const repeats = profiler.stop().statistics.filter(({ gcType }) => gcType === 'MarkSweepCompact').length;
  globalThis.ballast = Array.from({ length: 100 }, () => new Array(2 ** 17).fill(0.5));
  grow();
  console.log(JSON.stringify({ withKeys, withPubSub, idle, betweenBursts, idleAgain, afterDeletion, afterLargeRequest, repeats, withLargeHeap: sizeAfterCheck(60) }));`;

it(
  "a process shrinks V8's young generation and frees dead buffers, unless it is busy or the pause would be long",
  SLOW,
  () => {
    const flags = ['--max-semi-space-size=16', '--input-type=module', '--eval', PROGRAM];
    const mib = JSON.parse(execFileSync(process.execPath, flags, { encoding: 'utf8' }));
    expect(mib.withKeys).toBeGreaterThanOrEqual(16);
    expect(mib.withPubSub).toBeGreaterThanOrEqual(16);
    expect(mib.withLargeHeap).toBeGreaterThanOrEqual(16);
    expect(mib.idle).toBeLessThan(8);
    expect(mib.betweenBursts).toBeGreaterThanOrEqual(16);
    expect(mib.afterDeletion).toBeLessThan(8);
    expect(mib.afterLargeRequest).toBeLessThan(200);
    expect(mib.repeats).toBeLessThan(10);
    expect(mib.idleAgain).toBeLessThan(8);
  },
);
