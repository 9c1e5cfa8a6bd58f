import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { RedisFiles } from '../../config/redis/translation.ts';
import { exists } from '../../io/disk/blocking-files.ts';
import type { Log } from '../../lib/ports/log.ts';
import { CHECKSUM_BYTES, END, FIRST_WITH_CHECKSUM, HEADER_BYTES, versionIn } from '../../protocol/rdb/file-items.ts';
import { partsInManifest } from '../aof/aof-files.ts';
import type { DataFiles } from '../import/load-files.ts';

/** The files that Redis would load. Undefined if there are none. @throws Failure, or the system error. */
export async function findRedisFiles(files: RedisFiles, log: Log): Promise<DataFiles | undefined> {
  const manifest = join(files.dir, files.appenddirname, `${files.appendfilename}.manifest`);
  const aof = [manifest, join(files.dir, files.appendfilename)].find(exists);
  const dump = join(files.dir, files.dbfilename);
  if (aof !== undefined && files.appendonly) {
    const paths = aof === manifest ? await partsInManifest(manifest) : [aof];
    return { paths, isAppendOnly: true, allowsTruncation: files['aof-load-truncated'] };
  }
  if (aof !== undefined) log.warn('an append-only file is ignored, because appendonly is no', { path: aof });
  // With `appendonly yes` Redis would start empty. But then it has never run here, and the dump is all there is.
  return exists(dump) ? { paths: [dump], isAppendOnly: false, allowsTruncation: false } : undefined;
}

/** Changes when one of the files is written or replaced. */
export function fingerprintOf({ paths }: DataFiles): string {
  return paths
    .map(path => statSync(path))
    .map(({ size, mtimeMs }) => `${size}@${Math.floor(mtimeMs / 1000)}`)
    .join();
}

/** Equal for files with the same contents. The checksum of an RDB file saves a pass over it; the load verifies that. */
export async function digestOf(files: DataFiles): Promise<string> {
  return (files.isAppendOnly ? undefined : await checksumIn(files.paths[0]!)) ?? sha256Of(files);
}

async function checksumIn(path: string): Promise<string | undefined> {
  const [header, trailer] = [Buffer.alloc(HEADER_BYTES), Buffer.alloc(1 + CHECKSUM_BYTES)];
  const file = await open(path);
  try {
    const { size } = await file.stat();
    await file.read(header, { position: 0 });
    await file.read(trailer, { position: Math.max(0, size - trailer.length) });
  } finally {
    await file.close();
  }
  const checksum = trailer.subarray(1);
  const hasChecksum = (versionIn(header) ?? 0) >= FIRST_WITH_CHECKSUM && trailer[0] === END;
  return hasChecksum && checksum.some(byte => byte !== 0) ? checksum.toString('hex') : undefined;
}

/** Whether a stored digest is that of these files. Releases up to 0.6.0 always stored the SHA-256. */
export async function hasDigest(files: DataFiles, digest: string): Promise<boolean> {
  return digest === (await digestOf(files)) || digest === (await sha256Of(files));
}

async function sha256Of({ paths }: DataFiles): Promise<string> {
  const hash = createHash('sha256');
  for (const path of paths)
    for await (const chunk of createReadStream(path, { highWaterMark: 512 << 10 })) hash.update(chunk as Buffer);
  return hash.digest('hex').slice(0, 32);
}
