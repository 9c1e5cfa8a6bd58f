// Finds and recognises the RDB file and the append-only file in `dir`.

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { Failure } from '../../io/process/failure.ts';
import type { DumpKind, DumpNames, FoundDump } from '../../lib/ports/dump-files.ts';
import { readSaveMark } from '../../protocol/rdb/save-mark.ts';
import { partsInManifest } from '../aof/aof-files.ts';

const SAMPLE_BYTES = 4096;

export interface DumpVersion extends FoundDump {
  /** Tells files apart by their contents, without reading them whole: an RDB file ends in its checksum. */
  readonly fingerprint: string;
}

export interface ExistingDump extends DumpVersion {
  readonly kind: DumpKind;
  /** The `snapshotPath` of the save that would replace it. */
  readonly path: string;
  /** All of its files. A manifest comes first. */
  readonly paths: readonly string[];
}

export type ExistingDumps = Readonly<Record<DumpKind, ExistingDump | undefined>>;

export function manifestPath({ dir, appenddirname, appendfilename }: DumpNames): string {
  return join(dir, appenddirname, `${appendfilename}.manifest`);
}

/** Where a snapshot goes. In an append-only file it is the base, and no increments follow. */
export function snapshotPath(names: DumpNames, kind: DumpKind): string {
  const { dir, dbfilename, appenddirname, appendfilename } = names;
  return kind === 'rdb' ? join(dir, dbfilename) : join(dir, appenddirname, `${appendfilename}.coterie.base.rdb`);
}

/** Undefined if there is no such file. @throws the system error. */
export async function findDump(names: DumpNames, kind: DumpKind): Promise<ExistingDump | undefined> {
  const manifest = manifestPath(names);
  const hasManifest = kind === 'aof' && existsSync(manifest);
  const single = join(names.dir, kind === 'rdb' ? names.dbfilename : names.appendfilename);
  const parts = (hasManifest ? await partsOf(manifest) : [single]).filter(path => existsSync(path));
  if (!hasManifest && parts.length === 0) return undefined;
  const paths = hasManifest ? [manifest, ...parts] : parts;
  return { ...(await inspect(parts)), kind, path: snapshotPath(names, kind), paths };
}

/** A corrupt manifest matters only to a load, which reports it. */
async function partsOf(manifest: string): Promise<readonly string[]> {
  try {
    return await partsInManifest(manifest);
  } catch (error) {
    if (error instanceof Failure) return [];
    throw error;
  }
}

/** @throws the system error. */
export async function inspect(parts: readonly string[]): Promise<DumpVersion> {
  const samples = (await Promise.all(parts.map(sampleOf))).filter(({ size }) => size > 0);
  const hash = createHash('sha256');
  for (const { size, head, tail } of samples) hash.update(`${size}:`).update(head).update(tail);
  return {
    fingerprint: hash.digest('hex').slice(0, 32),
    modifiedWallMs: Math.max(0, ...samples.map(({ mtimeMs }) => mtimeMs)),
    // If Redis has appended to a saved file, the result is Redis's.
    mark: samples.length === 1 ? readSaveMark(samples[0]!.head) : undefined,
  };
}

async function sampleOf(path: string): Promise<{ size: number; mtimeMs: number; head: Buffer; tail: Buffer }> {
  const file = await open(path);
  try {
    const { size, mtimeMs } = await file.stat();
    const length = Math.min(size, SAMPLE_BYTES);
    const read = async (position: number) => (await file.read(Buffer.alloc(length), 0, length, position)).buffer;
    return { size, mtimeMs, head: await read(0), tail: await read(size - length) };
  } finally {
    await file.close();
  }
}
