import { mkdir, open, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Config } from '../../config/config.ts';
import type { RedisFiles } from '../../config/redis/translation.ts';
import { copyDurably, renameDurably, syncPath, writeDurably } from '../../io/disk/durable-files.ts';
import type { FileDisk } from '../../io/disk/file-disk.ts';
import { DIRECTORY_MODE, FILE_MODE } from '../../io/disk/file-modes.ts';
import { SpareSpace } from '../../io/disk/space/spare-space.ts';
import type { DumpEvents, DumpFiles, DumpKind, DumpNames, DumpWriter, SaveMark } from '../../lib/ports/dump-files.ts';
import type { Log } from '../../lib/ports/log.ts';
import { type ExistingDump, type ExistingDumps, findDump, inspect, manifestPath, snapshotPath } from './dump-paths.ts';
import { KeptFiles } from './kept-files.ts';
import { SaveRecord } from './save-record.ts';

/** Backpressure: the snapshot waits while this much has not been written. */
const MAX_QUEUED_BYTES = 2 << 20;
/** The file is fsynced as it grows. One fsync at the end would hold up those of the WAL. */
const SYNC_BYTES = 8 << 20;
/** A save to another volume must work while the data's disk hangs. */
const MEASURE_TIMEOUT_MS = 1_000;

/**
 * Writes snapshots to Redis's files in `dir`, and records them. A save replaces only a file that the node has written.
 * Any other one is kept under another name first.
 */
export class DumpDirectory implements DumpFiles {
  readonly found: ExistingDumps;
  readonly record: SaveRecord;
  /** Set once the node has opened it. */
  disk: FileDisk | undefined;
  readonly #dataDir: string | undefined;
  readonly #log: Log;
  readonly #kept: KeptFiles;
  /** The last operation on the files. They run one at a time. */
  #queue: Promise<unknown> = Promise.resolve();
  #isAdopted = false;

  private constructor(dataDir: string | undefined, found: ExistingDumps, log: Log) {
    this.found = found;
    this.record = new SaveRecord(dataDir);
    this.#dataDir = dataDir;
    this.#log = log;
    this.#kept = new KeptFiles(log);
  }

  /** Call this before the node starts. @throws Failure */
  static async open(config: Config, files: RedisFiles, log: Log): Promise<DumpDirectory> {
    // An unreadable file is reported by whatever needs it: the first load, or a save.
    const find = (kind: DumpKind) => findDump(files, kind).catch(() => undefined);
    return new DumpDirectory(config['data-dir'], { rdb: await find('rdb'), aof: await find('aof') }, log);
  }

  /**
   * Records that the cluster has loaded the files that were found, or has data of its own.
   *
   * @param loaded the file that this process has loaded.
   */
  async adopt(cluster: string, loaded: DumpKind | undefined): Promise<void> {
    await this.#enqueue(() => this.#adopt(cluster, loaded)).catch((error: Error) =>
      this.#log.warn('cannot record the files of Redis in the data directory', { reason: error.message }),
    );
  }

  async #adopt(cluster: string, loaded?: DumpKind): Promise<void> {
    if (this.#isAdopted) return;
    // A node without a data directory has no record, and continues from its last save at each start.
    const isLastSave = ({ kind, mark }: ExistingDump): boolean =>
      this.#dataDir === undefined && kind === loaded && mark !== undefined;
    const files = Object.values(this.found).filter(file => file !== undefined);
    await this.record.put(
      cluster,
      files.map(file => ({ ...file, isOwn: this.record.owns(file) || isLastSave(file) })),
    );
    this.#isAdopted = true;
  }

  #enqueue(operation: () => Promise<void>): Promise<void> {
    const result = this.#queue.then(operation);
    this.#queue = result.catch(() => {});
    return result;
  }

  create(names: DumpNames, kinds: readonly DumpKind[], mark: SaveMark, events: DumpEvents): DumpWriter {
    const chunks = new PassThrough({ highWaterMark: MAX_QUEUED_BYTES / 2 }).on('drain', () => events.drained());
    this.#enqueue(() => this.#save(chunks, names, kinds, mark)).then(
      () => events.closed(undefined),
      (error: Error) => events.closed(error.message),
    );
    return {
      get isFull() {
        return chunks.writableNeedDrain || chunks.destroyed;
      },
      write: chunk => void chunks.write(chunk),
      commit: () => void chunks.end(),
      abort: () => void (chunks.writableEnded || chunks.destroy()),
    };
  }

  async #save(
    chunks: AsyncIterable<Buffer>,
    names: DumpNames,
    kinds: readonly DumpKind[],
    mark: SaveMark,
  ): Promise<void> {
    // The name is the same at each start, so a crash leaves at most one such file.
    const temporaries = kinds.map(kind =>
      join(dirname(snapshotPath(names, kind)), `temp-${encodeURIComponent(mark.node)}.${kind}`),
    );
    const [first, ...copies] = temporaries;
    const removeTemporaries = () => Promise.all(temporaries.map(path => rm(path, { force: true }).catch(() => {})));
    try {
      if (
        kinds.includes('aof') &&
        (await mkdir(dirname(manifestPath(names)), { recursive: true, mode: DIRECTORY_MODE }))
      )
        await syncPath(names.dir);
      await removeTemporaries();
      const space = await this.#spareSpaceIn(dirname(first!));
      const bytes = await writeChunks(first!, chunks, space);
      for (const copy of copies) {
        space?.take(bytes);
        await copyDurably(first!, copy);
      }
      for (const [i, kind] of kinds.entries()) await this.#publish(temporaries[i]!, names, kind, mark);
    } finally {
      await removeTemporaries();
    }
  }

  /** An operator may have freed space just before. */
  async #spareSpaceIn(directory: string): Promise<SpareSpace | undefined> {
    const { disk } = this;
    if (disk === undefined) return undefined;
    await Promise.race([new Promise(done => disk.measure(done)), sleep(MEASURE_TIMEOUT_MS, undefined, { ref: false })]);
    return new SpareSpace(directory, disk.path, () => disk.space.spareBytes);
  }

  /** The record has both files while one replaces the other, so after a crash it knows whichever is there. */
  async #publish(temporary: string, names: DumpNames, kind: DumpKind, { cluster }: SaveMark): Promise<void> {
    const { record } = this;
    await this.#adopt(cluster);
    const saved = { ...(await inspect([temporary])), path: snapshotPath(names, kind), isOwn: true };
    const old = await findDump(names, kind);
    const isOwn = old !== undefined && record.owns(old);
    await record.put(cluster, old !== undefined && record.knows(old) ? [saved, { ...old, isOwn }] : [saved]);
    if (old !== undefined && !isOwn && !record.isOwnedByNeighbor(old)) await this.#kept.keep(old.paths, names.dir);
    if (kind === 'rdb') await renameDurably(temporary, saved.path);
    else await replaceAppendOnly(temporary, names, old?.paths ?? []);
    await record.put(cluster, [saved]);
  }
}

/** @returns the size of the file. */
async function writeChunks(
  path: string,
  chunks: AsyncIterable<Buffer>,
  space: SpareSpace | undefined,
): Promise<number> {
  const file = await open(path, 'wx', FILE_MODE);
  try {
    let unsyncedBytes = 0;
    for await (const chunk of chunks) {
      space?.take(chunk.length);
      await file.writeFile(chunk);
      unsyncedBytes += chunk.length;
      if (unsyncedBytes < SYNC_BYTES) continue;
      await file.datasync();
      unsyncedBytes = 0;
    }
    await file.sync();
    return (await file.stat()).size;
  } finally {
    await file.close();
  }
}

/** @param oldPaths the files of the present append-only file. */
async function replaceAppendOnly(snapshot: string, names: DumpNames, oldPaths: readonly string[]): Promise<void> {
  const [base, manifest] = [snapshotPath(names, 'aof'), manifestPath(names)];
  const obsolete = oldPaths.filter(path => path !== base && path !== manifest);
  // Old increments must never be replayed on the new base, not even after a crash.
  if (obsolete.length > 0 && oldPaths.includes(base)) {
    await rm(manifest);
    await syncPath(dirname(manifest));
  }
  await renameDurably(snapshot, base);
  const name = basename(base);
  await writeDurably(manifest, `file ${/[\s"'\\]/.test(name) ? JSON.stringify(name) : name} seq 1 type b\n`);
  for (const path of obsolete) await rm(path, { force: true });
}
