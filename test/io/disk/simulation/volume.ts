/**
 * A file system in memory that promises no more than POSIX does. A change is durable only after an fsync of its file, and
 * a name only after one of its directory. A power cut keeps any subset of the other changes, sector by sector.
 */
import { basename, dirname } from 'node:path';
import { randomChance, randomElement } from '../../../../src/lib/random.ts';
import type { SeededRandom } from '../../../../src/lib/seeded-random.ts';

/** The unit of allocation, and of a torn write. */
export const SECTOR_BYTES = 64;

export function systemError(code: string, what: string): Error {
  return Object.assign(new Error(`${code}: ${what}`), { code });
}

const allocated = (bytes: number): number => Math.ceil(bytes / SECTOR_BYTES) * SECTOR_BYTES;

/** Bytes that can grow. */
class Content {
  size = 0;
  #buffer = Buffer.alloc(0);

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.size);
  }

  resize(size: number): void {
    if (size > this.#buffer.length) this.#buffer = Buffer.concat([this.bytes], 2 * size);
    else if (size > this.size) this.#buffer.fill(0, this.size, size);
    this.size = size;
  }

  /** Without bytes, sets the size. */
  apply({ at, bytes }: Write): void {
    this.resize(bytes === undefined ? at : Math.max(this.size, at + bytes.length));
    if (bytes !== undefined) this.#buffer.set(bytes, at);
  }
}

interface Write {
  readonly at: number;
  readonly bytes?: Uint8Array;
}

export class File {
  /** Names and descriptors. The space is free once there are none. */
  references = 0;
  readonly #cached = new Content();
  readonly #durable = new Content();
  #unsynced: Write[] = [];

  get bytes(): Buffer {
    return this.#cached.bytes;
  }

  write(write: Write): void {
    this.#cached.apply(write);
    this.#unsynced.push(write);
  }

  sync(): void {
    for (const write of this.#unsynced.splice(0)) this.#durable.apply(write);
  }

  /** As Linux does when an fsync fails: the data stays in the cache, and no later fsync writes it. */
  failSync(survives: () => boolean): void {
    for (const { at, bytes } of this.#unsynced.splice(0)) {
      if (bytes === undefined) {
        if (survives()) this.#durable.resize(at);
        continue;
      }
      if (survives()) this.#durable.resize(Math.max(this.#durable.size, at + bytes.length));
      for (let from = at, to = at; from < at + bytes.length; from = to) {
        to = allocated(from + 1);
        if (survives()) this.#durable.apply({ at: from, bytes: bytes.subarray(from - at, to - at) });
      }
    }
  }

  cutPower(survives: () => boolean): void {
    this.failSync(survives);
    this.#cached.resize(0);
    this.#cached.apply({ at: 0, bytes: this.#durable.bytes });
  }
}

/** Names that change atomically. Without a node, the name is removed. */
type Renaming = readonly (readonly [name: string, node?: File | Directory])[];

export class Directory {
  entries = new Map<string, File | Directory>();
  readonly #durable = new Map<string, File | Directory>();
  readonly #unsynced: Renaming[] = [];

  change(renaming: Renaming): void {
    rename(this.entries, renaming);
    this.#unsynced.push(renaming);
  }

  sync(): void {
    for (const renaming of this.#unsynced.splice(0)) rename(this.#durable, renaming);
  }

  /** The latest change has a second chance, because it is the one that may depend on all others. */
  cutPower(survives: () => boolean, latestSurvives: () => boolean): void {
    const latest = this.#unsynced.at(-1);
    for (const renaming of this.#unsynced.splice(0))
      if (survives() || (renaming === latest && latestSurvives())) rename(this.#durable, renaming);
    this.entries = new Map(this.#durable);
  }
}

function rename(entries: Directory['entries'], renaming: Renaming): void {
  for (const [name, node] of renaming)
    if (node === undefined) entries.delete(name);
    else entries.set(name, node);
}

export class Volume {
  readonly totalBytes: number;
  /** What another program has taken. */
  foreignBytes = 0;
  /** Whether it also takes whatever becomes free. */
  isDrained = false;
  #usedBytes = 0;
  readonly #root = new Directory();
  readonly #random: SeededRandom;

  constructor(totalBytes: number, random: SeededRandom) {
    this.totalBytes = allocated(totalBytes);
    this.#random = random;
  }

  get freeBytes(): number {
    if (this.isDrained) this.foreignBytes = Math.max(this.foreignBytes, this.totalBytes - this.#usedBytes);
    return Math.max(0, this.totalBytes - this.#usedBytes - allocated(this.foreignBytes));
  }

  find(path: string): File | Directory | undefined {
    let node: File | Directory | undefined = this.#root;
    for (const name of path.split('/'))
      if (name !== '') node = node instanceof Directory ? node.entries.get(name) : undefined;
    return node;
  }

  get(path: string): File | Directory {
    const node = this.find(path);
    if (node === undefined) throw systemError('ENOENT', path);
    return node;
  }

  /** The files below a directory, by their paths. */
  *files(path = ''): Generator<readonly [string, File]> {
    const node = this.find(path);
    if (node instanceof File) yield [path, node];
    else for (const name of node?.entries.keys() ?? []) yield* this.files(`${path}/${name}`);
  }

  link<Node extends File | Directory>(path: string, node: Node): Node {
    (this.get(dirname(path)) as Directory).change([[basename(path), node]]);
    this.retain(node, 1);
    return node;
  }

  remove(path: string): void {
    for (const [, file] of this.files(path)) this.retain(file, -1);
    (this.get(dirname(path)) as Directory).change([[basename(path)]]);
  }

  /** Within one directory. */
  rename(from: string, to: string): void {
    const [node, replaced] = [this.get(from), this.find(to)];
    (this.get(dirname(from)) as Directory).change([[basename(from)], [basename(to), node]]);
    if (replaced !== undefined) this.retain(replaced, -1);
  }

  retain(node: File | Directory, count: 1 | -1): void {
    if (node instanceof Directory) return;
    node.references += count;
    if (node.references === (count > 0 ? 1 : 0)) this.#usedBytes += count * allocated(node.bytes.length);
  }

  /** @returns how much has fitted. @throws ENOSPC if nothing has. */
  write(file: File, bytes: Uint8Array, at: number): number {
    const length = Math.min(bytes.length, allocated(file.bytes.length) + this.freeBytes - at);
    if (length <= 0 && bytes.length > 0) throw systemError('ENOSPC', 'no space left on device');
    if (length > 0) this.#change(file, { at, bytes: Buffer.from(bytes.subarray(0, length)) });
    return Math.max(length, 0);
  }

  truncate(file: File, size: number): void {
    this.#change(file, { at: size });
  }

  /** Changes a file behind the back of its users, durably. */
  overwrite(file: File, bytes: Uint8Array): void {
    const copy = Buffer.from(bytes);
    this.truncate(file, 0);
    this.#change(file, { at: 0, bytes: copy });
    file.sync();
  }

  #change(file: File, write: Write): void {
    this.#usedBytes -= allocated(file.bytes.length);
    file.write(write);
    this.#usedBytes += allocated(file.bytes.length);
  }

  failSync(file: File): void {
    file.failSync(this.#survival());
  }

  /** No descriptor may be open. */
  cutPower(): void {
    const visit = (node: File | Directory): void => {
      node.cutPower(this.#survival(), this.#survival());
      if (node instanceof Directory) node.entries.forEach(visit);
    };
    visit(this.#root);
    this.#usedBytes = 0;
    for (const [, file] of this.files()) file.references = 0;
    for (const [, file] of this.files()) this.retain(file, 1);
    // Files that are back cannot share their space with the other program.
    this.foreignBytes = Math.max(0, Math.min(this.foreignBytes, this.totalBytes - this.#usedBytes));
  }

  #survival(): () => boolean {
    const share = randomElement(this.#random, [0, 0.5, 0.5, 0.5, 0.9, 1])!;
    return () => randomChance(this.#random, share);
  }
}
