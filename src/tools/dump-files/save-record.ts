import { existsSync, globSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { z } from 'zod';
import { syncPath, writeDurably } from '../../io/disk/durable-files.ts';
import { Failure } from '../../io/process/failure.ts';
import type { DumpVersion } from './dump-paths.ts';
import { readStateFile } from './server-state.ts';

const FILE = 'saves.json';

const knownFile = z.object({
  /** Relative to the data directory, so that both can move together. */
  path: z.string(),
  fingerprint: z.string(),
  /** Undefined in a record of 0.5.0. */
  modifiedWallMs: z.number().optional(),
  /** Whether the node has written the file, so that a save may replace it. Undefined in a record of 0.5.0. */
  isOwn: z.boolean().optional(),
});

type KnownFile = Readonly<z.output<typeof knownFile>>;

const firstFormatFile = z.object({ path: z.string(), fingerprints: z.array(z.string()) });

/** The format of 0.5.0. */
const firstFormat = z
  .object({ cluster: z.string(), rdb: firstFormatFile, aof: firstFormatFile })
  .transform(({ cluster, rdb, aof }) => ({
    cluster,
    paths: [rdb.path, aof.path],
    files: [rdb, aof].flatMap(({ path, fingerprints }) => fingerprints.map(fingerprint => ({ path, fingerprint }))),
  }));

const stored = z.union([
  z.object({ format: z.literal(2), cluster: z.string(), files: z.array(knownFile) }),
  firstFormat,
]);

/** A file at the place of a snapshot. */
export interface PlacedDump extends DumpVersion {
  /** Its `snapshotPath`. */
  readonly path: string;
}

/**
 * The files of Redis that a node has written, or had when it began to serve clients. Its data is at least as new as they
 * are. A file that was copied into place is another file, even with the same contents: its modification time differs.
 */
export class SaveRecord {
  /** Undefined until the node has served clients, and in a directory of 0.4.0. */
  cluster: string | undefined;
  /** Undefined for a node that keeps this record only in memory. */
  readonly #dataDir: string | undefined;
  #files: readonly KnownFile[];
  /** The only paths that 0.5.0 has recorded, although `CONFIG SET` made it save to others. Undefined in format 2. */
  #onlyPaths: readonly string[] | undefined;

  /** @throws Failure */
  constructor(dataDir: string | undefined) {
    const found = dataDir === undefined ? undefined : readStateFile(join(dataDir, FILE), stored, 'delete it');
    this.#dataDir = dataDir;
    this.cluster = found?.cluster;
    this.#files = found?.files ?? [];
    this.#onlyPaths = found && 'paths' in found ? found.paths.map(path => this.#absolute(path)) : undefined;
  }

  knows(file: PlacedDump): boolean {
    if (this.#onlyPaths?.includes(file.path) === false) return this.#isOfThisCluster(file);
    return this.#entryOf(file) !== undefined;
  }

  /** Whether the node has written this file, from the data of its present cluster. */
  owns(file: PlacedDump): boolean {
    const entry = this.#entryOf(file);
    return entry !== undefined && entry.isOwn !== false && this.#isOfThisCluster(file);
  }

  /** A node without a data directory bootstraps a new cluster from its own file at each start. */
  #isOfThisCluster({ mark }: PlacedDump): boolean {
    return this.#dataDir === undefined || mark?.cluster === this.cluster;
  }

  /** Whether another node of the cluster has written this file, and has its data directory beside this node's. */
  isOwnedByNeighbor(file: PlacedDump): boolean {
    const dataDir = this.#dataDir;
    if (dataDir === undefined || file.mark === undefined || file.mark.cluster !== this.cluster) return false;
    return [
      ...recordsIn(dirname(dataDir), '*'),
      ...recordsIn(dirname(dirname(dataDir)), `*/${basename(dataDir)}`),
    ].some(other => other.cluster === this.cluster && other.owns(file));
  }

  #entryOf({ path, fingerprint, modifiedWallMs }: PlacedDump): KnownFile | undefined {
    return this.#files.find(
      known =>
        this.#absolute(known.path) === path &&
        known.fingerprint === fingerprint &&
        isSameTime(known.modifiedWallMs ?? modifiedWallMs, modifiedWallMs),
    );
  }

  #absolute(path: string): string {
    return resolve(this.#dataDir ?? '/', path);
  }

  /**
   * Durably replaces what is known of these files' paths. A path has two files while one replaces the other.
   *
   * @throws the system error.
   */
  async put(cluster: string, files: readonly (PlacedDump & { readonly isOwn: boolean })[]): Promise<void> {
    const isKept = (path: string): boolean => files.every(file => file.path !== path) && existsSync(path);
    const next = [
      ...this.#files.filter(({ path }) => isKept(this.#absolute(path))),
      ...files.map(({ path, fingerprint, modifiedWallMs, isOwn }) => ({
        path: relative(this.#dataDir ?? '/', path),
        fingerprint,
        modifiedWallMs,
        isOwn,
      })),
    ];
    const text = JSON.stringify({ format: 2, cluster, files: next });
    const isChanged = text !== JSON.stringify({ format: 2, cluster: this.cluster, files: this.#files });
    if (isChanged && this.#dataDir !== undefined) await writeDurably(join(this.#dataDir, FILE), `${text}\n`);
    this.cluster = cluster;
    this.#files = next;
    this.#onlyPaths = undefined;
  }

  /** Makes this the record of a node that has never served clients. @throws the system error. */
  async clear(): Promise<void> {
    await rm(join(this.#dataDir!, FILE));
    await syncPath(this.#dataDir!);
    this.cluster = undefined;
    this.#files = [];
  }

  /** The data directory of this cluster in `dir`, under one of the default names. */
  static dataDirOf(cluster: string, dir: string): string | undefined {
    const found = recordsIn(dir, '{coterie,coterie-*}').find(record => record.cluster === cluster);
    return found === undefined ? undefined : found.#dataDir;
  }
}

/** Tools that move a directory with its times keep them to the second, or nearly exactly. */
function isSameTime(recordedMs: number, foundMs: number): boolean {
  return Math.abs(foundMs - recordedMs) < 1 || foundMs === Math.floor(recordedMs / 1000) * 1000;
}

/** The readable records of the data directories that match the pattern. */
function recordsIn(dir: string, pattern: string): readonly SaveRecord[] {
  return globSync(`${pattern}/${FILE}`, { cwd: dir }).flatMap(path => {
    try {
      return new SaveRecord(join(dir, dirname(path)));
    } catch (error) {
      if (error instanceof Failure) return [];
      throw error;
    }
  });
}
