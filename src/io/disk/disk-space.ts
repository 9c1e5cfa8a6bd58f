import { statfs } from 'node:fs/promises';
import type { DiskSpace } from '../../node/options/vitals.ts';

/** The size of the file system that has this path, and what an unprivileged process may still write. @throws the system error. */
export async function diskSpaceOf(path: string): Promise<DiskSpace> {
  return spaceIn(await statfs(path));
}

/**
 * Blocks are counted in `frsize`. `bsize` is the preferred size of a transfer, which on virtiofs is 256 times that. Older
 * releases of Node.js report only `bsize`.
 */
export function spaceIn(
  stats: Readonly<{ blocks: number; bavail: number; bsize: number; frsize?: number }>,
): DiskSpace {
  const blockBytes = stats.frsize || stats.bsize;
  return { totalBytes: stats.blocks * blockBytes, freeBytes: stats.bavail * blockBytes };
}
