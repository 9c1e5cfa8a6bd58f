import { linkSync, mkdirSync, rmSync } from 'node:fs';
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type Segment, segmentPath, segmentsIn } from '../disk/wal/wal-segment.ts';

/** Bounds the work of a check. As many segments have at least 64 GiB. */
const MAX_SEGMENTS = 16_384;

/**
 * Hard links to the files of a store that the archive has yet to read: segments of the WAL, and the tables for a base.
 * So the store deletes its files as usual, and never waits for the archive. The methods throw the system error.
 */
export class Spool {
  readonly path: string;
  readonly snapshotPath: string;
  readonly #store: string;

  constructor(store: string) {
    this.#store = store;
    this.path = join(store, 'unarchived');
    this.snapshotPath = join(this.path, 'snapshot');
  }

  add(segment: Segment): void {
    mkdirSync(this.path, { recursive: true });
    linkSync(segmentPath(this.#store, segment), segmentPath(this.path, segment));
  }

  segments(): readonly Segment[] {
    return segmentsIn(this.path);
  }

  releaseBefore(number: number): void {
    for (const segment of this.segments())
      if (segment.number < number) rmSync(segmentPath(this.path, segment), { force: true });
  }

  releaseSnapshot(): void {
    rmSync(this.snapshotPath, { recursive: true, force: true });
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true });
  }

  /**
   * Drops the files that the store has deleted, once they take a third of the space that would be spare without them.
   *
   * @param spareBytes as in `SpaceAccount`.
   * @returns the number of bytes dropped.
   */
  async enforceLimit(spareBytes: number): Promise<number> {
    const [tables, segments] = [await heldIn(this.snapshotPath), await heldIn(this.path)];
    if (segments.paths.length <= MAX_SEGMENTS && 2 * (tables.bytes + segments.bytes) <= spareBytes) return 0;
    // The loss of a base leaves no gap.
    const { paths, bytes } = tables.bytes > segments.bytes ? tables : segments;
    for (const path of paths) await rm(path, { force: true });
    return bytes;
  }
}

/** The files that have no other link. The archive's thread may release them meanwhile. */
async function heldIn(directory: string): Promise<{ readonly paths: readonly string[]; readonly bytes: number }> {
  const held = { paths: [] as string[], bytes: 0 };
  for (const name of await readdir(directory).catch(() => [])) {
    const path = join(directory, name);
    const stats = await stat(path).catch(() => undefined);
    if (!stats?.isFile() || stats.nlink > 1) continue;
    held.paths.push(path);
    held.bytes += stats.size;
  }
  return held;
}
