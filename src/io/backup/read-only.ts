import { accessSync, constants, existsSync } from 'node:fs';
import { dirname } from 'node:path';

/**
 * Checks whether a directory is, or would be, on a read-only file system. The recursive `mkdirSync` reports that as `ENOENT`.
 *
 * @param path an absolute path.
 * @returns the reason for a message; undefined if the file system is writable.
 */
export function whyReadOnly(path: string): string | undefined {
  if (!existsSync(path)) return whyReadOnly(dirname(path));
  try {
    accessSync(path, constants.W_OK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EROFS')
      return `EROFS: ${path} is on a read-only file system; under systemd, add it to ReadWritePaths`;
  }
  return undefined;
}
