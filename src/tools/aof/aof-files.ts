// Finds the parts of an append-only file, and keeps a single part from being mistaken for the whole dataset.

import { existsSync } from 'node:fs';
import { open, readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { Failure } from '../../io/process/failure.ts';
import { parseManifest } from '../../protocol/rdb/aof.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import type { RdbReader } from '../rdb/rdb-reader.ts';

const WHOLE = 'import the directory that holds its manifest';

/** `redis-cli --rdb -` cannot remove the delimiter of a diskless transfer from its output. */
const TRANSFER_DELIMITER = /^[0-9a-f]{40}$/;
const DELIMITER_BYTES = 40;

/** Whether this is Redis's name for the base snapshot in an `appendonlydir`. */
export function isNamedAsBase(path: string): boolean {
  return /\.\d+\.base\.rdb$/.test(path);
}

/** @throws Failure unless the incremental files beside this base file show that nothing was written after it. */
export async function refuseOutdatedBase(path: string): Promise<void> {
  const directory = dirname(path);
  const names = (await readdir(directory)).filter(name => name.endsWith('.incr.aof'));
  const files = await Promise.all(names.map(name => stat(join(directory, name))));
  if (files.length > 0 && files.every(({ size }) => size === 0)) return;
  throw new Failure(1, `${path} is the base of an append-only file, and lacks the later writes: ${WHOLE}`);
}

/** @throws Failure if anything follows the snapshot that `reader` has just read. */
export async function refuseTail(path: string, reader: RdbReader): Promise<void> {
  const tail = (await reader.peek(DELIMITER_BYTES + 1)).toString('latin1');
  if (tail === '' || TRANSFER_DELIMITER.test(tail)) return;
  throw new Failure(
    1,
    `${path} continues after byte ${reader.offset}, as an append-only file does, and those later writes were not imported: remove the imported keys, which may be outdated, and import it as a file whose name ends in .aof`,
  );
}

/** The paths of the files that a manifest lists, in the order of loading. @throws Failure, or the system error. */
export async function partsInManifest(manifest: string): Promise<string[]> {
  try {
    return parseManifest(await readFile(manifest, 'utf8')).map(name => join(dirname(manifest), name));
  } catch (error) {
    throw error instanceof RdbFormatError ? new Failure(1, `${manifest} cannot be read: ${error.message}`) : error;
  }
}

export interface AofParts {
  /** In the order of loading. */
  readonly paths: readonly string[];
  /** Why later parts may be missing. */
  readonly damage?: string | undefined;
}

/** Like `partsInManifest`, up to a damaged line or a missing file. @throws Failure, or the system error. */
async function partsBeforeDamage(manifest: string): Promise<AofParts> {
  const [text, ...afterZero] = (await readFile(manifest, 'utf8')).split('\0', 2);
  let damage = afterZero.length > 0 ? `${manifest} cannot be read to its end: it has zeros` : undefined;
  for (const lines = text!.split('\n'); lines.length > 0; lines.pop()) {
    try {
      const paths = parseManifest(lines.join('\n')).map(name => join(dirname(manifest), name));
      const missing = paths.findIndex(path => !existsSync(path));
      if (missing <= 0) return { paths, damage };
      return { paths: paths.slice(0, missing), damage: `${paths[missing]} is missing` };
    } catch (error) {
      if (!(error instanceof RdbFormatError)) throw error;
      damage ??= `${manifest} cannot be read: ${error.message}`;
    }
  }
  throw new Failure(1, damage!);
}

/**
 * The parts of the append-only file that a user has named: by its directory, by its manifest, or as the single file of
 * Redis 6 and earlier. Undefined for anything else, which is read as an RDB file.
 *
 * @throws Failure, or the system error.
 */
export async function appendOnlyPartsAt(path: string): Promise<AofParts | undefined> {
  const stats = await stat(path);
  if (stats.isDirectory()) {
    const manifests = (await readdir(path)).filter(name => name.endsWith('.manifest') && !name.startsWith('temp-'));
    if (manifests.length === 1) return partsBeforeDamage(join(path, manifests[0]!));
    throw new Failure(1, `${path} has ${manifests.length} manifests; expected an appendonlydir with one, or a file`);
  }
  if (path.endsWith('.manifest')) return partsBeforeDamage(path);
  if (/\.\d+\.(base|incr)\.aof$/.test(path) || (stats.isFile() && (await isUpgradedBase(path))))
    throw new Failure(1, `${path} is one part of an append-only file: ${WHOLE}`);
  return stats.isFile() && (path.endsWith('.aof') || (await beginsWithCommand(path))) ? { paths: [path] } : undefined;
}

/**
 * Redis 7 moves the single file of an earlier version into its directory, where it keeps its name as the base.
 *
 * @returns whether this is such a file, and other parts have later writes.
 */
async function isUpgradedBase(path: string): Promise<boolean> {
  const manifest = `${path}.manifest`;
  if (!existsSync(manifest)) return false;
  const others = (await partsInManifest(manifest)).filter(part => basename(part) !== basename(path));
  return (await Promise.all(others.map(part => stat(part)))).some(({ size }) => size > 0);
}

async function beginsWithCommand(path: string): Promise<boolean> {
  const file = await open(path);
  try {
    const { buffer } = await file.read(Buffer.alloc(4), 0, 4, 0);
    return /^(\*\d|#TS:)/.test(buffer.toString('latin1'));
  } finally {
    await file.close();
  }
}
