import { existsSync } from 'node:fs';
import { link, mkdir } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { copyDurably, syncPath } from '../../io/disk/durable-files.ts';
import { DIRECTORY_MODE } from '../../io/disk/file-modes.ts';
import type { Log } from '../../lib/ports/log.ts';

/** Two servers that save to one file would otherwise fill the disk with copies of each other's. */
const MAX_DIRECTORIES = 8;

/** Keeps files of `dir` in `before-coterie-TIME`, under their own names, so that it can be the `dir` of a Redis. */
export class KeptFiles {
  readonly #log: Log;
  #name: string | undefined;
  #directories = 0;

  constructor(log: Log) {
    this.#log = log;
  }

  /** Leaves the originals in place, and never replaces a file that was kept before. @throws an Error */
  async keep(paths: readonly string[], dir: string): Promise<void> {
    const keptPath = (name: string, path: string): string => join(dir, name, relative(dir, path));
    const isFree = (name: string): boolean => paths.every(path => !existsSync(keptPath(name, path)));
    if (this.#name === undefined || !isFree(this.#name)) this.#name = this.#newName(isFree, paths[0]!);
    const to = join(dir, this.#name);
    for (const path of paths) {
      const kept = keptPath(this.#name, path);
      await mkdir(dirname(kept), { recursive: true, mode: DIRECTORY_MODE });
      await link(path, kept).catch(() => copyDurably(path, kept));
      await syncPath(dirname(kept));
    }
    for (const path of [to, dir]) await syncPath(path);
    this.#log.warn('kept files under another name before replacing them', { files: paths, in: to });
  }

  #newName(isFree: (name: string) => boolean, path: string): string {
    if (++this.#directories > MAX_DIRECTORIES)
      throw new Error(`another process keeps writing ${path}: give each server its own dir or dbfilename`);
    const first = `before-coterie-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}`;
    let name = first;
    for (let number = 2; !isFree(name); number++) name = `${first}-${number}`;
    return name;
  }
}
