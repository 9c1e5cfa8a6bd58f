// @module-tag slow
// @module-tag heavy
// The model test of point-in-time recovery: five nodes with skewed clocks archive through the steps of an operator.
// Random moments of each step are then restored, and compared with the acknowledged history. A restore is exact, or is
// refused before it writes.
import { cpSync, globSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import { randomBelow, randomElement, shuffled } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { seedRange } from '../../sim/seed-range.ts';
import { isLong } from '../../support/long.ts';
import { until } from '../../support/until.ts';
import { archiveInfo } from '../archives.ts';
import { History } from './history.ts';
import type { Machine } from './machine.ts';
import { Site } from './site.ts';
import { ARCHIVE_STEPS } from './steps.ts';

const SKEWS_MS = [-20_000, 20_000, 0, 0, 0];
const MOMENTS_PER_STEP = isLong ? 10 : 2;
/** Beyond what an archive waits for its clock to catch up. */
const CLOCK_STEP_MS = 6_000;
const CLOCK_REASON = /did not know the time|showed this time more than once/;
/** The steps whose moments may be refused for that reason. */
const UNCERTAIN_STEPS: readonly string[] = ['stepClocks', 'cutPower'];

it.for(seedRange(10, 1))('every moment has the acknowledged history: seed %i', { timeout: 1_800_000 }, async seed => {
  const archive = temporaryDir();
  const site = new Site(inject('program'), new SeededRandom(seed));
  onTestFinished(() => site.close());
  for (const skewMs of SKEWS_MS) {
    const machine = await site.addMachine();
    machine.clockSkewMs = skewMs;
    // With this drift the nodes do not correct their own clocks.
    machine.edit(/^archive/, `archive-dir ${archive}\nmax-clock-drift 1m`);
    site.members = [...site.members, machine];
  }
  site.start(site.members);
  await site.untilHealthy();
  const history = new History(site);
  onTestFinished(() => history.stop());
  const untilArchived = (ms = Date.now()): Promise<void> =>
    until(
      'every archive has the present',
      async () => {
        const times = await Promise.all(
          site.members.map(({ port }) => archiveInfo(port, 'last_time_ms', site.password)),
        );
        // A node without a voter would wait for its heartbeat.
        await site.call(site.members[0]!, 'CONFIG', 'SET', 'maxmemory', String(Date.now()));
        return times.every(time => Number(time) > ms);
      },
      undefined,
      200,
    );
  await untilArchived();
  await until('the history has begun', () => history.acknowledged > 30);

  const untilRounds = (count: number, total = history.acknowledged + count): Promise<void> =>
    until('the history goes on', () => history.acknowledged >= total);
  const moments: (readonly [step: string, ms: number])[] = [];
  const perform = async (name: string, step: () => Promise<void>): Promise<void> => {
    const fromMs = Date.now();
    await step();
    for (let i = 0; i < MOMENTS_PER_STEP; i++)
      moments.push([name, fromMs + randomBelow(site.random, Date.now() - fromMs)]);
    // Also the last of these moments must be in the archives before the next disk is lost.
    await untilArchived();
  };
  for (const [name, step] of shuffled(site.random, Object.entries(ARCHIVE_STEPS)))
    await perform(name, () => step(site).then(() => site.untilHealthy()));
  const outlastClockStep = (endMs = Date.now() + CLOCK_STEP_MS): Promise<void> =>
    until('the clocks show a new time', () => Date.now() > endMs);
  // Otherwise a step back would show the last of those moments again.
  await outlastClockStep();
  await perform('stepClocks', async () => {
    for (const sign of shuffled(site.random, [1, -1]))
      for (const ms of [sign * CLOCK_STEP_MS, -sign * CLOCK_STEP_MS]) {
        for (const machine of site.members) machine.stepClock(ms);
        await untilRounds(10);
      }
    await outlastClockStep();
  });
  await perform('cutPower', async () => {
    await site.stop(site.members, 'SIGKILL');
    site.members = shuffled(site.random, site.members).slice(1);
    site.start(site.members);
    await untilRounds(30);
  });
  await history.stop();

  const restoreOn = (target: Machine, time: string, ...from: readonly string[]) =>
    site.cli(target, 'restore', '--until', time, '--from', ...from);
  /** @param reason for which it may be refused. @returns whether it has restored the moment. */
  async function check(target: Machine, name: string, ms: number, reason: RegExp, ...from: string[]): Promise<boolean> {
    await site.untilOk(() => target, 'FLUSHALL');
    const { status, stdout, stderr } = await restoreOn(target, new Date(ms).toISOString(), ...from);
    if (status !== 0) {
      expect(stderr, name).toMatch(reason);
      expect([stderr.includes('restorable: '), await site.call(target, 'DBSIZE')], name).toEqual([true, 0]);
      return false;
    }
    const restoredMs = Date.parse(/^restoring (\S+)/.exec(stdout)![1]!);
    if (!stderr.includes('stepping back')) expect(restoredMs).toBe(ms);
    await history.check(target, restoredMs).catch((error: Error) => {
      throw new Error(`${name}: ${error.message}\n${stdout}${stderr}${site.logs}`, { cause: error });
    });
    return true;
  }

  const lastMs = Date.now();
  await untilArchived(lastMs);
  for (let attempt = 1; attempt <= 2; attempt++)
    expect(await check(site.members[0]!, `in place, attempt ${attempt}`, lastMs, /^$/, archive)).toBe(true);
  await site.stop(site.members, 'SIGKILL');

  const target = await site.addMachine();
  target.start([]);
  const restored: number[] = [];
  for (const [name, ms] of moments)
    if (await check(target, name, ms, UNCERTAIN_STEPS.includes(name) ? CLOCK_REASON : /^$/, archive)) restored.push(ms);

  const copy = join(temporaryDir(), 'copy');
  cpSync(archive, copy, { recursive: true });
  for (const node of shuffled(site.random, ['n1', 'n2', 'n3', 'n4', 'n5']).slice(0, 2))
    for (const chain of globSync(`${copy}/${node}/*/`).filter(path => /-[\da-f]{8}$/.test(path))) {
      const file = randomElement(site.random, globSync(`${chain}/*.log`));
      if (file !== undefined) randomElement(site.random, [rmSync, truncateSync])!(file);
    }
  const ms = randomElement(site.random, restored)!;
  await check(target, 'damaged', ms, /is (damaged|missing)/, copy);
  expect(await check(target, 'duplicated', ms, /^$/, copy, archive)).toBe(true);

  const tooFew = await restoreOn(
    target,
    new Date(ms).toISOString(),
    ...['n1', 'n2', 'n3'].map(name => join(archive, name)),
  );
  expect(tooFew).toMatchObject({ status: 1, stderr: expect.stringMatching(/is not in the archive of .*n[45]/) });
});
