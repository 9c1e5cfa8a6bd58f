import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { kindOf } from '../../io/disk/disk-failure.ts';
import { LevelSource } from '../../io/disk/leveldb/level-source.ts';
import { convert, isLevelDb } from '../../io/disk/leveldb/migration.ts';
import { LsmTree, type Snapshot } from '../../io/disk/lsm/lsm-tree.ts';
import { MergingCursor } from '../../io/disk/lsm/merging-cursor.ts';

const CHUNK_BYTES = 128 << 10;
const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;
const temporaryCopies = new Set<string>();

/** An entry of a backup. A damaged entry has no value. */
export type BackupEntry = readonly [key: Uint8Array, value: Uint8Array | undefined];

/** Reads the entries of a backup, without changing them. The methods throw StoreError or the system error. */
export class BackupStore {
  readonly #snapshot: Snapshot;
  readonly #lookup: MergingCursor;
  readonly close: () => void;

  private constructor(tree: LsmTree, close: () => void) {
    this.#snapshot = tree.snapshot();
    this.#lookup = new MergingCursor(tree.version.runs, tree.version.deleted);
    this.close = close;
  }

  /** A backup of an earlier release is converted to a temporary copy: on its own volume, or else in the system's. */
  static async open(path: string): Promise<BackupStore> {
    if (!isLevelDb(path)) return new BackupStore(LsmTree.open(path), () => {});
    try {
      return await BackupStore.#converted(path, path);
    } catch (error) {
      const kind = kindOf(error);
      if (kind !== 'full' && kind !== 'read-only') throw error;
      return BackupStore.#converted(path, tmpdir());
    }
  }

  static async #converted(path: string, parent: string): Promise<BackupStore> {
    const tree = LsmTree.create(mkdtempSync(join(parent, 'coterie-converted-')));
    const remove = removerOf(tree.directory);
    try {
      for (const _ of convert(new LevelSource(path), tree)) await setImmediate();
      return new BackupStore(tree, remove);
    } catch (error) {
      remove();
      throw error;
    }
  }

  /** @returns undefined if the key does not exist. */
  get(key: Uint8Array): Uint8Array | 'damaged' | undefined {
    this.#lookup.seek(key);
    const { current } = this.#lookup;
    if (current?.head?.compareKey(key) !== 0) return undefined;
    const { operation, value } = current.whole();
    return operation === 'put' ? Buffer.from(value) : 'damaged';
  }

  /** Reads the range [`from`, `to`) in order, one chunk per event-loop iteration. */
  async *read(from: Uint8Array, to: Uint8Array): AsyncGenerator<readonly BackupEntry[]> {
    let chunk: BackupEntry[] = [];
    let bytes = 0;
    for (const { key, value, operation, byteLength } of this.#snapshot.entries(from, to)) {
      chunk.push([Buffer.from(key), operation === 'put' ? Buffer.from(value) : undefined]);
      bytes += byteLength;
      if (bytes < CHUNK_BYTES) continue;
      yield await setImmediate(chunk);
      [chunk, bytes] = [[], 0];
    }
    if (chunk.length > 0) yield chunk;
  }
}

/** @returns a function that removes the directory. So does a signal that ends the process. */
export function removerOf(directory: string): () => void {
  if (temporaryCopies.size === 0) for (const signal of STOP_SIGNALS) process.on(signal, removeAllAndStop);
  temporaryCopies.add(directory);
  return () => removeCopy(directory);
}

function removeCopy(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
  temporaryCopies.delete(directory);
  if (temporaryCopies.size === 0) for (const signal of STOP_SIGNALS) process.off(signal, removeAllAndStop);
}

function removeAllAndStop(signal: NodeJS.Signals): void {
  for (const directory of temporaryCopies) removeCopy(directory);
  process.kill(process.pid, signal);
}
