import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, vi } from 'vitest';
import { ScratchDirectory } from '../../../src/io/disk/scratch-directory.ts';
import type { ScratchFile } from '../../../src/lib/ports/scratch-space.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { DEADLINE_MS } from '../../support/until.ts';
import { flipBit } from './stores.ts';

const PARTS = [Buffer.from('one '), Buffer.from('file')];
const space = { spareBytes: 0 };
let path: string;
let scratch: ScratchDirectory;

beforeEach(() => {
  space.spareBytes = 1_000;
  const parent = temporaryDirectory();
  path = join(parent, 'scratch');
  scratch = new ScratchDirectory(path, space);
  return () => scratch.close().then(() => rmSync(parent, { recursive: true }));
});

function textOf(file: ScratchFile): Promise<string | undefined> {
  return new Promise(resolve => file.read(content => resolve(content?.toString())));
}

it('A scratch file can be read and deleted at once, and takes space until then', async () => {
  const { freeBytes } = scratch;
  scratch.write(PARTS).delete();
  const file = scratch.write(PARTS);
  space.spareBytes -= 8;
  expect([freeBytes - scratch.freeBytes, scratch.pendingBytes]).toEqual([8, 16]);
  expect([await textOf(file), scratch.pendingBytes]).toEqual(['one file', 0]);
  await vi.waitFor(() => expect(readdirSync(path)).toEqual(['2']), DEADLINE_MS);
});

it('Scratch files must give way when the data needs their space', () => {
  scratch.write(PARTS);
  space.spareBytes = -100;
  expect(scratch.freeBytes).toBe(-8);
});

it('A damaged scratch file has no content', async () => {
  const file = scratch.write(PARTS);
  await textOf(file);
  flipBit(join(path, '1'), 5);
  expect(await textOf(file)).toBeUndefined();
});

it('After a failed write there is no scratch space', async () => {
  await textOf(scratch.write([]));
  rmSync(path, { recursive: true });
  writeFileSync(path, '');
  expect(await textOf(scratch.write(PARTS))).toBeUndefined();
  expect([scratch.freeBytes, scratch.pendingBytes]).toEqual([-8, 0]);
});

it('The next process deletes the scratch files', async () => {
  await textOf(scratch.write(PARTS));
  await scratch.close();
  await new ScratchDirectory(path, space).close();
  expect(existsSync(path)).toBe(false);
});
