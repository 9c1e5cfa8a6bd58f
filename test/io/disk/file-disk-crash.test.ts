import { spawn, spawnSync } from 'node:child_process';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { FileDisk } from '../../../src/io/disk/file-disk.ts';
import { segmentPath, segmentsIn } from '../../../src/io/disk/wal/wal-segment.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { isLong, SLOW } from '../../support/long.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { type Found, modelAfter } from './batches.ts';
import { flipBit } from './stores.ts';

const CHILD = new URL('./disk-child.ts', import.meta.url).pathname;
/** For a long loop set it in the environment. */
const KILLS = Number(process.env['DISK_KILLS'] ?? (isLong ? 6 : 3));

describe('FileDisk in a process that crashes', () => {
  let dir: string;
  let path: string;

  beforeEach(() => {
    dir = temporaryDirectory();
    path = join(dir, 'store');
  });

  afterEach(() => rmSync(dir, { recursive: true }));

  /** What another process reads from the disk. The test fails if that process crashes. */
  function found(at: string): Found {
    const { stdout, status, signal } = spawnSync(process.execPath, [CHILD, 'read', at], {
      encoding: 'utf8',
      maxBuffer: 1 << 28,
    });
    expect([status, signal]).toEqual([0, null]);
    return JSON.parse(stdout) as Found;
  }

  /**
   * Lets a process write the given number of batches, and kills it. @returns the last batch that it reported durable.
   */
  function writeAndKill(afterBatches: number): Promise<number> {
    const child = spawn(process.execPath, [CHILD, 'write', path], { stdio: ['ignore', 'pipe', 'inherit'] });
    let output = '';
    let batches = 0;
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk;
      batches += chunk.toString().split('\n').length - 1;
      if (batches >= afterBatches) child.kill('SIGKILL');
    });
    return new Promise(resolve => child.on('close', () => resolve(Number(output.trimEnd().split('\n').at(-1)))));
  }

  it('holds only whole batches after a kill, including every acknowledged one', {
    ...SLOW,
    timeout: 600_000,
  }, async () => {
    const random = new SeededRandom(5);
    for (let kill = 0; kill < KILLS; kill++) {
      const output = await writeAndKill(1 + randomBelow(random, 150));
      const { entries, lost, damaged } = found(path);
      const count = Number(entries?.['count']);
      expect([output, output + 1]).toContain(count);
      expect(entries).toEqual(modelAfter(count));
      expect([lost, damaged]).toEqual([false, 0]);
    }
  });

  it('is locked by another process, and free once that is dead', SLOW, async () => {
    const child = spawn(process.execPath, [CHILD, 'write', path], { stdio: ['ignore', 'pipe', 'inherit'] });
    await new Promise(resolve => child.stdout.once('data', resolve));
    // The other process keeps writing, so its log may look torn; that must not be reported.
    for (let round = 0; round < 5; round++) expect(await FileDisk.open(path)).toMatchObject({ kind: 'locked' });
    expect(readdirSync(path).filter(name => /^(lost|torn)/.test(name))).toEqual([]);
    child.kill('SIGKILL');
    await new Promise(resolve => child.on('close', resolve));
    expect(await FileDisk.open(path).then(async disk => 'kind' in disk || (await closed(disk)))).toBeUndefined();
  });

  // A file may not grow beyond 2 MiB: the system refuses as it does on a full disk, and needs no full disk for it.
  it.each([
    ['on the disk', 'ulimit -f 2048', 'fill', 'file too large'],
    ['for another open file', 'ulimit -n 100', 'starve', 'too many open files'],
  ])(
    'reports a full disk %s, loses nothing that was flushed, and resumes when space is free',
    SLOW,
    (_, limit, mode, words) => {
      const limited = spawnSync('bash', ['-c', `${limit}; exec "$0" "$@"`, process.execPath, CHILD, mode, path], {
        encoding: 'utf8',
      });
      const { flushed, failure, again } = JSON.parse(limited.stdout);
      expect(flushed).toBeGreaterThan(50);
      expect(failure).toMatchObject({ kind: 'full', message: expect.stringContaining(words) });
      // The log continues in a new file, so writes succeed again.
      expect(again).toBeUndefined();
      const { entries, lost, damaged } = found(path);
      expect(Object.keys(entries!)).toHaveLength(flushed + 1);
      expect([lost, damaged]).toEqual([false, 0]);
    },
  );

  it('reports the loss of part of its log at every open until the next flush', SLOW, async () => {
    await writeAndKill(150);
    flipBit(segmentPath(path, segmentsIn(path).at(-1)!), 10_000);
    const output: (string | undefined)[] = [];
    for (let opening = 0; opening < 4; opening++) {
      const disk = await FileDisk.open(path);
      if ('kind' in disk) throw new Error(disk.message);
      output.push(disk.lost);
      if (opening === 2) disk.put(Buffer.of(1), Buffer.of(1));
      await closed(disk);
    }
    expect(output[0]).toMatch(/wal-\d+ is damaged at \d+, and more was written after it/);
    expect(output).toEqual([output[0], output[0], output[0], undefined]);
  });
});

function closed(disk: FileDisk): Promise<unknown> {
  return new Promise(resolve => disk.close(resolve));
}
