// File operations that are durable when they resolve, and do not block the event loop.

import { constants } from 'node:fs';
import { copyFile, open, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

/** Fsyncs a file, or the entries of a directory. */
export async function syncPath(path: string): Promise<void> {
  const file = await open(path, 'r');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

/** @param from must be durable already. */
export async function renameDurably(from: string, to: string): Promise<void> {
  await rename(from, to);
  await syncPath(dirname(to));
}

/** The directory of the copy must still be fsynced. */
export async function copyDurably(from: string, to: string): Promise<void> {
  await copyFile(from, to, constants.COPYFILE_FICLONE);
  await syncPath(to);
}

/** Creates or replaces a small file atomically. */
export async function writeDurably(path: string, text: string): Promise<void> {
  await writeFile(`${path}.new`, text, { flush: true });
  await renameDurably(`${path}.new`, path);
}
