import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';

const urlOf = (path: string): string => JSON.stringify(new URL(`../../src/${path}`, import.meta.url));

/** Grows the young generation, then prints its size after a busy interval and after an idle one. */
const PROGRAM = `
  import { getHeapSpaceStatistics } from 'node:v8';
  import { releaseMemoryWhenIdle } from ${urlOf('cli/idle-memory.ts')};
  import { workMeter } from ${urlOf('lib/work-meter.ts')};
  let check;
  globalThis.setInterval = action => ((check = action), { unref() {} });
  releaseMemoryWhenIdle();
  const survivors = [];
  for (let i = 0; i < 5e6; i++) survivors[i % 2e5] = { i };
  const sizeAfterCheck = () => {
    check();
    return getHeapSpaceStatistics().find(space => space.space_name === 'new_space').physical_space_size >> 20;
  };
  workMeter.units++;
  console.log(JSON.stringify([sizeAfterCheck(), sizeAfterCheck()]));`;

it("an idle process shrinks V8's young generation, and a busy one keeps it", () => {
  const flags = ['--max-semi-space-size=16', '--input-type=module', '--eval', PROGRAM];
  const [busyMib, idleMib] = JSON.parse(execFileSync(process.execPath, flags, { encoding: 'utf8' }));
  expect(busyMib).toBeGreaterThanOrEqual(16);
  expect(idleMib).toBeLessThan(8);
});
