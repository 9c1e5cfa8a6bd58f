import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { CacheDirectory } from '../../../src/io/disk/cache-directory.ts';
import type { CacheFiles } from '../../../src/lib/ports/cache-files.ts';
import { SimulatedCache } from '../../../src/sim/disk/simulated-cache.ts';
import { temporaryDir } from '../../cli/server-process.ts';

function write(files: CacheFiles, texts: readonly string[], bytes = 1): Promise<string | undefined> {
  const chunks = texts.map(text => Buffer.from(text));
  return new Promise(resolve => files.write('f', bytes, chunks, resolve));
}

async function read(files: CacheFiles): Promise<readonly string[] | undefined> {
  const texts: string[] = [];
  const failure = await new Promise(resolve =>
    files.read('f', chunk => texts.push(String(Buffer.from(chunk))) > 0, resolve),
  );
  return failure === undefined ? texts : undefined;
}

describe('Cache files', () => {
  it.each(['real', 'simulated'])('outlive a process and a failed write, until they are deleted (%s)', async kind => {
    const path = join(temporaryDir(), 'cache');
    const drive = { cacheFiles: new Map(), scratchLimitBytes: 100, damagesScratch: () => false };
    const open = () =>
      kind === 'real' ? new CacheDirectory(path, () => 100) : new SimulatedCache(drive, setImmediate);
    expect(await write(open(), ['a', 'bc'])).toBeUndefined();
    expect(await write(open(), ['too large'], 2 ** 70)).toBeDefined();
    const files = open();
    expect([files.inherited, await read(files)]).toEqual([['f'], ['a', 'bc']]);
    files.delete('f');
    expect([await read(files), open().inherited]).toEqual([undefined, []]);
  });

  it('give way when the data needs their space', async () => {
    let spareBytes = 100;
    const files = new CacheDirectory(join(temporaryDir(), 'cache'), () => spareBytes);
    await write(files, ['a']);
    spareBytes = 0;
    files.tick();
    expect(await read(files)).toEqual(['a']);
    spareBytes = -1;
    files.tick();
    expect(await read(files)).toBeUndefined();
  });

  it('are refused if they are cut or changed at any byte', async () => {
    const dir = temporaryDir();
    const files = new CacheDirectory(dir, () => 100);
    await write(files, ['a', 'bc']);
    const bytes = readFileSync(join(dir, 'f'));
    for (let at = 0; at < bytes.length; at++)
      for (const damaged of [bytes.subarray(0, at), bytes.with(at, bytes[at]! ^ 2)]) {
        writeFileSync(join(dir, 'f'), damaged);
        expect(await read(files)).toBeUndefined();
      }
  });
});
