import { expect, it } from 'vitest';
import { collectGarbage } from '../../../src/io/process/collect-garbage.ts';
import { MemoryPressure } from '../../../src/io/process/memory-pressure.ts';
import { SLOW } from '../../support/long.ts';

it('A process near its memory limit collects garbage after it has grown, and not at a steady size', () => {
  const pressure = new MemoryPressure(512 << 20);
  const sizes = [50, 150, 200, 201, 220, 240, 160, 195, 196, 350, 351, 352, 353, 354, 355];
  expect(sizes.filter(mib => pressure.shouldCollect((100 + mib) << 20, mib << 20))).toEqual([200, 240, 195, 350, 354]);
});

it('It also collects while buffers that were allocated earlier become resident', () => {
  const pressure = new MemoryPressure(512 << 20);
  expect([300, 320, 340, 360, 380].filter(mib => pressure.shouldCollect(mib << 20, 400 << 20))).toEqual([340, 380]);
});

it('A collection has freed dead buffers when it returns', SLOW, () => {
  const buffers = Array.from({ length: 100 }, () => Buffer.alloc(2 << 20, 1));
  collectGarbage('regular');
  const before = process.memoryUsage().arrayBuffers;
  buffers.length = 0;
  collectGarbage('regular');
  expect(before - process.memoryUsage().arrayBuffers).toBeGreaterThan(190 << 20);
});
