import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, vi } from 'vitest';
import { ScratchDirectory } from '../../../src/io/disk/scratch-directory.ts';
import type { ScratchFile } from '../../../src/lib/ports/scratch-space.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { DEADLINE_MS } from '../../support/until.ts';
import { flipBit } from './stores.ts';

const PARTS = [Buffer.from('one '), Buffer.from('file')];
let path: string;
let scratch: ScratchDirectory;

beforeEach(async () => {
  const parent = temporaryDirectory();
  path = join(parent, 'scratch');
  scratch = new ScratchDirectory(path);
  await vi.waitFor(() => expect(scratch.freeBytes).toBeGreaterThan(0), DEADLINE_MS);
  return () => scratch.close().then(() => rmSync(parent, { recursive: true }));
});

function textOf(file: ScratchFile): Promise<string | undefined> {
  return new Promise(resolve => file.read(content => resolve(content?.toString())));
}

it('A scratch file can be read and deleted at once, and takes space until then', async () => {
  const { freeBytes } = scratch;
  scratch.write(PARTS).delete();
  const file = scratch.write(PARTS);
  expect([freeBytes - scratch.freeBytes, scratch.pendingBytes]).toEqual([8, 16]);
  expect([await textOf(file), scratch.pendingBytes]).toEqual(['one file', 0]);
  await vi.waitFor(() => expect(readdirSync(path)).toEqual(['2']), DEADLINE_MS);
});

it('A damaged scratch file has no content', async () => {
  const file = scratch.write(PARTS);
  await textOf(file);
  flipBit(join(path, '1'), 5);
  expect(await textOf(file)).toBeUndefined();
});

it('After a failed write there is no scratch space', async () => {
  writeFileSync(path, '');
  expect(await textOf(scratch.write(PARTS))).toBeUndefined();
  expect([scratch.freeBytes, scratch.pendingBytes]).toEqual([-8, 0]);
});

it('The next process deletes the scratch files', async () => {
  await textOf(scratch.write(PARTS));
  await scratch.close();
  await new ScratchDirectory(path).close();
  expect(existsSync(path)).toBe(false);
});
