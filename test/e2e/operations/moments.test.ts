// @module-tag slow
// The model test of point-in-time recovery: five nodes with skewed clocks archive through the steps of an operator.
// Random moments of each step are then restored, and compared with the acknowledged history.
import { join } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import { randomBelow, shuffled } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { seedRange } from '../../sim/seed-range.ts';
import { isLong } from '../../support/long.ts';
import { until } from '../../support/until.ts';
import { archiveInfo } from '../archives.ts';
import { History } from './history.ts';
import { Site } from './site.ts';
import { ARCHIVE_STEPS } from './steps.ts';

const SKEWS_MS = [-20_000, 20_000, 0, 0, 0];
const MOMENTS_PER_STEP = isLong ? 10 : 3;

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

  const moments: (readonly [step: string, ms: number])[] = [];
  for (const [name, step] of shuffled(site.random, Object.entries(ARCHIVE_STEPS))) {
    const fromMs = Date.now();
    await step(site);
    await site.untilHealthy();
    for (let i = 0; i < MOMENTS_PER_STEP; i++)
      moments.push([name, fromMs + randomBelow(site.random, Date.now() - fromMs)]);
    // Also the last of these moments must be in the archives before the next disk is lost.
    await untilArchived();
  }
  await history.stop();
  for (const machine of site.members) await machine.stop('SIGKILL');

  const target = await site.addMachine();
  target.start([]);
  const restore = (ms: number, ...from: readonly string[]) =>
    site.cli(target, 'restore', '--until', new Date(ms).toISOString(), '--from', ...from);
  for (const [name, ms] of moments) {
    await site.untilOk(() => target, 'FLUSHALL');
    const { status, stdout, stderr } = await restore(ms, archive);
    expect(status, `${name}: ${stderr}`).toBe(0);
    const restoredMs = Date.parse(/^restoring (\S+)/.exec(stdout)![1]!);
    if (!stderr.includes('stepping back')) expect(restoredMs).toBe(ms);
    await history.check(target, restoredMs).catch((error: Error) => {
      throw new Error(`${name}: ${error.message}\n${stdout}${stderr}${site.logs}`, { cause: error });
    });
  }
  const tooFew = await restore(moments[0]![1], ...['n1', 'n2', 'n3'].map(name => join(archive, name)));
  expect(tooFew).toMatchObject({ status: 1, stderr: expect.stringMatching(/is not in the archive of .*n5/) });
});
