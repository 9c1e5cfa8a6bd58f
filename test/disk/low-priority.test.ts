// @module-tag slow
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { getPriority, platform, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { LevelDisk } from '../../src/io/disk/level-disk.ts';
import { DEADLINE_MS } from '../support/until.ts';

/** The name and niceness of each thread of this process. */
function threads(): ReadonlyMap<number, { readonly name: string; readonly niceness: number }> {
  const found = readdirSync('/proc/self/task').map(thread => {
    const stat = readFileSync(`/proc/self/task/${thread}/stat`, 'utf8');
    const nameEnd = stat.lastIndexOf(')');
    const name = stat.slice(stat.indexOf('(') + 1, nameEnd);
    return [Number(thread), { name, niceness: Number(stat.slice(nameEnd + 2).split(' ')[16]) }] as const;
  });
  return new Map(found);
}

it.runIf(platform() === 'linux' && getPriority() < 10)(
  "LevelDB's threads get a low priority once LevelDB applies the WAL",
  async () => {
    const path = mkdtempSync(join(tmpdir(), 'low-priority-'));
    onTestFinished(() => rmSync(path, { recursive: true }));
    const disk = (await LevelDisk.open(path)) as LevelDisk;
    const before = threads();
    disk.put(Buffer.from('key'), Buffer.alloc(5 << 20));
    await new Promise(resolve => disk.flush(resolve));
    // One after the other: the worker itself comes first.
    await vi.waitFor(() => {
      const pool = [...threads().values()].filter(({ name }) => name === 'libuv-worker');
      expect(new Set(pool.map(({ niceness }) => niceness))).toEqual(new Set([10]));
    }, DEADLINE_MS);
    const after = threads();
    await new Promise(resolve => disk.close(resolve));
    const changed = [...before].filter(([id, { niceness }]) => after.get(id)?.niceness !== niceness);
    const others = changed.filter(([, { name }]) => name !== 'libuv-worker');
    // The worker that feeds LevelDB, and no other.
    expect(others).toHaveLength(1);
  },
);

it.runIf(platform() === 'linux')('a process that is nicer already keeps its niceness, which needs no privilege', () => {
  const module = new URL('../../src/io/disk/low-priority.ts', import.meta.url).href;
  const script = `import('${module}').then(({ lowerPriority }) => { lowerPriority(); console.log(os.getPriority()); })`;
  expect(execFileSync('nice', ['-n', '15', process.execPath, '-e', script], { encoding: 'utf8' })).toBe(
    `${Math.min(19, getPriority() + 15)}\n`,
  );
});
