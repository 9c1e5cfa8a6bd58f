import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { readArchiveFile } from '../../../src/io/archive/archive-file.ts';
import { ArchivedStore } from './archived-store.ts';

/** Gives all files of the archive this format. @returns their paths. */
function setFormat(directory: string, format: number): readonly string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names
    .filter(name => /\.(?:base|log)$/.test(name))
    .map(name => {
      const path = join(directory, name);
      const file = readFileSync(path).fill(format, 4, 5);
      file.writeUInt32BE(crc32(file.subarray(4), crc32(name.split('/').slice(-2).join('/'))));
      writeFileSync(path, file);
      return path;
    });
}

it.each([1, 2])(
  'An archive of format %i is continued and restored, and a later format than 3 is refused',
  async format => {
    const store = await new ArchivedStore().restart();
    store.put(1, Buffer.from('old'));
    await store.archiveAll();
    expect(setFormat(store.options.path, format)).not.toEqual([]);
    await store.restart();
    store.put(2, Buffer.from('new'));
    await store.archiveAll();
    expect(store.archive.chains).toHaveLength(1);
    expect(await store.restore(store.nowMs)).toEqual(store.states.get(store.nowMs));
    const [path] = setFormat(store.options.path, 4);
    expect(() => readArchiveFile(path!)).toThrow('has format 4, and this release reads up to format 3');
  },
);
