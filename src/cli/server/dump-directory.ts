import { constants } from 'node:fs';
import { copyFile, link, mkdir, open, rm } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { PassThrough } from 'node:stream';
import type { Config } from '../../config/config.ts';
import type { RedisFiles } from '../../config/redis/translation.ts';
import { renameDurably, syncPath, writeDurably } from '../../io/disk/durable-files.ts';
import type { DumpEvents, DumpFiles, DumpKind, DumpNames, DumpWriter, SaveMark } from '../../ports/dump-files.ts';
import type { Log } from '../../ports/log.ts';
import { Failure } from '../failure.ts';
import { type ExistingDump, findDump, inspect, manifestPath, snapshotPath } from './dump-paths.ts';
import { dataDirOfCluster, readSaveRecord, type SaveRecord, writeSaveRecord } from './save-record.ts';
import { SpaceReserve } from './space-reserve.ts';

/** Backpressure: the snapshot waits while this much has not been written. */
const MAX_QUEUED_BYTES = 2 << 20;
/** The file is fsynced as it grows. One fsync at the end would hold up those of the WAL. */
const SYNC_BYTES = 8 << 20;

type ExistingDumps = Readonly<Record<DumpKind, ExistingDump | undefined>>;

/**
 * Writes snapshots to Redis's files in `dir`, and makes sure that neither those files nor the data directory is
 * discarded in silence:
 *
 * - A file that this cluster did not write is kept under another name before it is replaced.
 * - The data directory records which files it is at least as new as. Any other file was put there to be loaded, which
 *   would lose newer data, so the node refuses to start and lets the operator choose.
 */
export class DumpDirectory implements DumpFiles {
  readonly found: ExistingDumps;
  readonly #config: Config;
  readonly #files: RedisFiles;
  readonly #log: Log;
  #record: SaveRecord | undefined;
  /** The last operation on the files. They run one at a time. */
  #queue: Promise<unknown> = Promise.resolve();
  /** The files whose original has been kept. Two servers that share a file must not fill the disk with copies. */
  readonly #kept = new Set<string>();
  readonly #keptDirName = `before-coterie-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}`;
  #isAdopted = false;

  private constructor(config: Config, files: RedisFiles, found: ExistingDumps, log: Log) {
    this.found = found;
    this.#config = config;
    this.#files = files;
    this.#log = log;
    const dataDir = config['data-dir'];
    this.#record = dataDir === undefined ? undefined : readSaveRecord(dataDir);
  }

  /** Call this before the node starts. @throws Failure if the operator has to choose between two datasets. */
  static async open(config: Config, files: RedisFiles, log: Log): Promise<DumpDirectory> {
    // An unreadable file is reported by whatever needs it: the first load, or a save.
    const find = (kind: DumpKind) => findDump(files, kind).catch(() => undefined);
    const directory = new DumpDirectory(config, files, { rdb: await find('rdb'), aof: await find('aof') }, log);
    if (files['load-redis-files']) directory.#refuseAmbiguity();
    return directory;
  }

  /** Whether the file that Redis would load is a snapshot of the data directory, and so must not be loaded. */
  get isOwnSnapshot(): boolean {
    return this.#record !== undefined && this.found[this.#loadedKind]?.mark?.cluster === this.#record.cluster;
  }

  get #loadedKind(): DumpKind {
    return this.#files.appendonly && this.found.aof !== undefined ? 'aof' : 'rdb';
  }

  #refuseAmbiguity(): void {
    const kind = this.#loadedKind;
    const file = this.found[kind];
    if (file === undefined) return;
    const { name, 'data-dir': dataDir } = this.#config;
    const [path] = file.paths;
    if (this.#record === undefined) {
      // The default data directory depends on the names of Redis's files, which may have been changed.
      const source =
        this.#config.join.length === 0 && file.mark && dataDirOfCluster(this.#files.dir, file.mark.cluster);
      if (!source) return;
      throw new Failure(
        1,
        `${path} was saved from ${source}, which may have newer data`,
        `to use that data, set data-dir ${source}; to load the file, move that directory out of ${this.#files.dir}`,
      );
    }
    const known = this.#record[kind];
    if (known.path !== this.#recordedPath(this.#files, kind) || known.fingerprints.includes(file.fingerprint)) return;
    // Several nodes may share one `dir`.
    if (this.isOwnSnapshot && file.mark!.node !== name) return;
    throw new Failure(
      1,
      `${path} has been replaced, but ${dataDir} may have newer data`,
      `to restore the file, stop all nodes, move their data directories out of dir and start again; to keep the data, move the file away`,
    );
  }

  #recordedPath(names: DumpNames, kind: DumpKind): string {
    return relative(this.#config['data-dir']!, snapshotPath(names, kind));
  }

  /** Records that the cluster has loaded the files that were found, or has data of its own. */
  async adopt(cluster: string): Promise<void> {
    await this.#enqueue(() => this.#adopt(cluster)).catch((error: Error) =>
      this.#log.warn('cannot record the files of Redis in the data directory', { reason: error.message }),
    );
  }

  async #adopt(cluster: string): Promise<void> {
    if (this.#isAdopted || this.#config['data-dir'] === undefined) return;
    const known = (kind: DumpKind) => {
      const file = this.found[kind];
      return { path: this.#recordedPath(this.#files, kind), fingerprints: file ? [file.fingerprint] : [] };
    };
    await this.#store({ cluster, rdb: known('rdb'), aof: known('aof') });
    this.#isAdopted = true;
  }

  async #store(record: SaveRecord): Promise<void> {
    if (JSON.stringify(record) !== JSON.stringify(this.#record))
      await writeSaveRecord(this.#config['data-dir']!, record);
    this.#record = record;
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
      if (kinds.includes('aof') && (await mkdir(dirname(manifestPath(names)), { recursive: true })))
        await syncPath(names.dir);
      await removeTemporaries();
      const reserve = await SpaceReserve.of(dirname(first!), this.#config['data-dir']);
      const bytes = await writeChunks(first!, chunks, reserve);
      for (const copy of copies) {
        await reserve.check(bytes);
        await copyDurably(first!, copy);
      }
      for (const [i, kind] of kinds.entries()) await this.#publish(temporaries[i]!, names, kind, mark);
    } finally {
      await removeTemporaries();
    }
  }

  async #publish(temporary: string, names: DumpNames, kind: DumpKind, { cluster }: SaveMark): Promise<void> {
    const path = snapshotPath(names, kind);
    const old = await findDump(names, kind);
    // A node without a data directory begins a new cluster from its own file at each start.
    const isOwn = this.#config['data-dir'] === undefined ? old?.mark !== undefined : old?.mark?.cluster === cluster;
    if (old !== undefined && !isOwn && !this.#kept.has(path)) {
      await this.#keep(old.paths, names.dir);
      this.#kept.add(path);
    }
    const isRecorded = this.#config['data-dir'] !== undefined && path === snapshotPath(this.#files, kind);
    const record = async (fingerprints: readonly string[]): Promise<void> => {
      if (!isRecorded) return;
      await this.#adopt(cluster);
      await this.#store({ ...this.#record!, [kind]: { ...this.#record![kind], fingerprints } });
    };
    const { fingerprint } = await inspect([temporary]);
    await record([fingerprint, ...(old ? [old.fingerprint] : [])]);
    if (kind === 'rdb') await renameDurably(temporary, path);
    else await replaceAppendOnly(temporary, names, old?.paths ?? []);
    await record([fingerprint]);
  }

  /** The files keep their names, so the new directory can be the `dir` of a Redis. */
  async #keep(paths: readonly string[], dir: string): Promise<void> {
    const to = join(dir, this.#keptDirName);
    for (const path of paths) {
      const kept = join(to, relative(dir, path));
      await mkdir(dirname(kept), { recursive: true });
      await rm(kept, { force: true });
      await link(path, kept).catch(() => copyDurably(path, kept));
      await syncPath(dirname(kept));
    }
    for (const path of [to, dir]) await syncPath(path);
    this.#log.info('kept files that this cluster did not write', { files: paths, in: to });
  }
}

/** @returns the size of the file. */
async function writeChunks(path: string, chunks: AsyncIterable<Buffer>, reserve: SpaceReserve): Promise<number> {
  const file = await open(path, 'wx');
  try {
    let unsyncedBytes = 0;
    for await (const chunk of chunks) {
      await reserve.check(chunk.length);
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

async function copyDurably(from: string, to: string): Promise<void> {
  await copyFile(from, to, constants.COPYFILE_FICLONE);
  await syncPath(to);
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
