import { once } from 'node:events';
import { closeSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { FileSync, type FilesToSync } from '../../../src/io/disk/file-sync.ts';
import type { DiskFailure } from '../../../src/lib/ports/disk.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { DEADLINE_MS } from '../../support/until.ts';

describe.each(['the thread pool', 'its worker'])('FileSync with %s', thread => {
  let directory: string;
  let file: number;
  let names: number;
  let sync: FileSync;

  beforeEach(async () => {
    directory = temporaryDirectory();
    file = openSync(join(directory, 'file'), 'w');
    names = openSync(directory, 'r');
    sync = new FileSync(failure => expect.unreachable(failure.message));
    if (thread === 'the thread pool') return;
    const started = once(process, 'worker');
    sync.leavePool();
    await once((await started)[0], 'message');
  });

  afterEach(async () => {
    await sync.end();
    closeSync(file);
    closeSync(names);
    rmSync(directory, { recursive: true });
  });

  /** @returns the result, and whether the fsync had finished when `run` returned. */
  async function run(
    file: number,
    isAwaited: boolean,
    by = sync,
  ): Promise<readonly [DiskFailure | undefined, boolean]> {
    const outcome = Promise.withResolvers<DiskFailure | undefined>();
    let isDone = false;
    by.run({ file, directory: names }, isAwaited, failure => {
      isDone = true;
      outcome.resolve(failure);
    });
    const wasDone = isDone;
    return [await outcome.promise, wasDone];
  }

  it('completes asynchronously when no client is waiting', async () => {
    for (let i = 0; i < 5; i++) {
      writeSync(file, 'more');
      expect(await run(file, false)).toEqual([undefined, false]);
    }
  });

  it('completes synchronously when clients wait and the disk is fast, and asynchronously after a stalled fsync until one is fast', async () => {
    let tookMs = 0.3;
    const calls: FilesToSync[] = [];
    const other = new FileSync(
      failure => expect.unreachable(failure.message),
      files => {
        calls.push(files);
        return { failure: undefined, tookMs };
      },
    );
    expect(await run(file, true, other)).toEqual([undefined, true]);
    tookMs = 5;
    for (let i = 0; i < 3; i++) expect(await run(file, true, other)).toEqual([undefined, true]);
    tookMs = 0.3;
    expect(await run(file, true, other)).toEqual([undefined, true]);
    calls.length = 1;
    tookMs = 40;
    expect(await run(file, true, other)).toEqual([undefined, true]);
    expect(calls).toHaveLength(2);
    expect(await run(file, true, other)).toEqual([undefined, false]);
    expect(calls).toHaveLength(2);
    await vi.waitUntil(async () => (await run(file, true, other))[1], DEADLINE_MS);
    expect(calls).toHaveLength(3);
    await other.end();
  });

  it('does not wait for a worker that is still starting', async () => {
    const other = new FileSync(failure => expect.unreachable(failure.message));
    const started = once(process, 'worker');
    other.leavePool();
    const synced = run(file, false, other);
    await (await started)[0].terminate();
    expect(await synced).toEqual([undefined, false]);
  });

  it('never reports a failed fsync as successful, and continues with the next', async () => {
    for (const isAwaited of [true, false, true]) {
      expect((await run(9_999, isAwaited))[0]).toMatchObject({ kind: 'io' });
      expect((await run(file, isAwaited))[0]).toBeUndefined();
    }
  });
});
