/**
 * A child process with a disk, for tests that kill it or may crash it:
 * - `write DIR` writes batches and prints each number once the batch is durable.
 * - `read DIR` prints the contents as JSON.
 * - `fill DIR` writes until a write fails, reports that, and retries.
 * - `starve DIR` does the same with all file descriptors in use, and frees them before it retries.
 */
import { closeSync, openSync } from 'node:fs';
import { FileDisk } from '../../../src/io/disk/file-disk.ts';
import type { Disk } from '../../../src/lib/ports/disk.ts';
import { batchOf, type Found, scanAll } from './batches.ts';

const [mode, path = ''] = process.argv.slice(2);
const disk = await FileDisk.open(path);
if ('kind' in disk) {
  await say(JSON.stringify({ failure: disk.kind } satisfies Found));
  process.exit(0);
}
if (mode === 'write') await write(disk);
else if (mode === 'fill') await fill(disk, []);
else if (mode === 'starve') await starve(disk);
else await say(JSON.stringify(await scanAll(disk)));
process.exit(0);

function say(text: string): Promise<void> {
  return new Promise(resolve => process.stdout.write(`${text}\n`, () => resolve()));
}

async function write(disk: Disk): Promise<void> {
  const { entries } = await scanAll(disk);
  for (let number = Number(entries?.['count'] ?? 0) + 1; ; number++) {
    batchOf(number, disk);
    // Alternates between an fsync on the writing thread and on another one.
    await new Promise<void>(resolve => disk.flush(() => resolve(), number % 2 === 0));
    await say(String(number));
  }
}

/** The disk's threads must have started already: they need file descriptors, too. */
async function starve(disk: Disk): Promise<void> {
  disk.put(Buffer.from('k000001'), Buffer.from('v'));
  await new Promise(resolve => disk.flush(resolve));
  const files: number[] = [];
  try {
    for (;;) files.push(openSync(process.execPath, 'r'));
  } catch {
    await fill(disk, files);
  }
}

async function fill(disk: Disk, files: readonly number[]): Promise<void> {
  for (let number = 1; ; number++) {
    disk.put(Buffer.from(`k${String(number).padStart(6, '0')}`), Buffer.alloc(20_000, 'v'));
    const failure = await new Promise(resolve => disk.flush(resolve));
    if (failure === undefined) continue;
    for (const file of files) closeSync(file);
    await say(
      JSON.stringify({ flushed: number - 1, failure, again: await new Promise(resolve => disk.retry(resolve)) }),
    );
    return;
  }
}
