import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { BufferGrowth } from '../../../src/io/process/dead-buffers.ts';
import { SLOW } from '../../support/long.ts';

const MODULE = JSON.stringify(new URL('../../../src/io/process/dead-buffers.ts', import.meta.url));

it('The young generation is collected each time that buffers have grown by 8 MiB, and not at a steady size', () => {
  const growth = new BufferGrowth();
  const sizes = [100, 107, 108, 109, 101, 108, 110, 111, 111, 111];
  expect(sizes.filter(mib => growth.shouldCollect(mib << 20))).toEqual([108, 110]);
});

it('Checks follow fast growth at once, and become rare again gradually', () => {
  const growth = new BufferGrowth();
  const intervals = [0, 100, 200, 202, 202, 202, 202, 202, 202, 202, 202, 202].map(mib => {
    growth.shouldCollect(mib << 20);
    return growth.intervalMs;
  });
  expect(intervals).toEqual([250, 5, 1, 1, 2, 4, 8, 16, 32, 64, 128, 250]);
});

it('Short-lived buffers are freed long before V8 would do so', SLOW, () => {
  const program = `
    import { setTimeout as sleep } from 'node:timers/promises';
    import { getHeapStatistics } from 'node:v8';
    (await import(${MODULE})).collectDeadBuffers();
    const before = getHeapStatistics().external_memory;
    for (let round = 0; round < 4; round++) {
      for (let i = 0; i < 10; i++) Buffer.alloc(1 << 20);
      await sleep(300);
    }
    console.log(getHeapStatistics().external_memory - before);`;
  const flags = ['--initial-old-space-size=96', '--no-concurrent-array-buffer-sweeping', '--input-type=module'];
  expect(Number(execFileSync(process.execPath, [...flags, '--eval', program]))).toBeLessThan(15 << 20);
});
