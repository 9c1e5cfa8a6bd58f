/** The parts of Node.js that the storage engine uses, on a simulated `Process`. */
import { EventEmitter } from 'node:events';
import { constants } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import type { CallKind, Process } from './process.ts';
import { Directory, File, SECTOR_BYTES, systemError } from './volume.ts';

/** The body of a worker's module. */
export type WorkerMain = (port: Port, workerData: { path: string }) => void;

let current: Process;
let workers: Readonly<Record<string, WorkerMain>>;

/** From now on the modules act on this process. @param mains by the names of their files. */
export function enter(process: Process, mains: typeof workers): void {
  current = process;
  workers = mains;
}

function opened<Node extends File | Directory = File>(kind: CallKind, descriptor: number): { node: Node; at: number } {
  const open = current.descriptors.get(descriptor);
  current.call(kind, open?.path ?? '');
  if (open === undefined) throw systemError('EBADF', `descriptor ${descriptor}`);
  return open as unknown as { node: Node; at: number };
}

function openSync(path: string, flags: string | number): number {
  const { volume } = current;
  const creates = typeof flags === 'number' || flags.startsWith('w');
  current.call(creates ? 'create' : 'read', path);
  return current.open(path, () => {
    if (creates && volume.find(path) === undefined) return volume.link(path, new File());
    if (flags === 'wx') throw systemError('EEXIST', path);
    if (flags === 'w') volume.truncate(volume.get(path) as File, 0);
    return volume.get(path);
  });
}

function withFile<Result>(path: string, flags: string, use: (descriptor: number) => Result): Result {
  const descriptor = openSync(path, flags);
  try {
    return use(descriptor);
  } finally {
    current.close(descriptor);
  }
}

function writeSync(descriptor: number, bytes: Uint8Array, from: number, length: number, at: number): number {
  return current.volume.write(opened('write', descriptor).node, bytes.subarray(from, from + length), at);
}

function fsyncSync(descriptor: number): void {
  try {
    opened('sync', descriptor).node.sync();
  } catch (error) {
    const node = current.descriptors.get(descriptor)?.node;
    if (node instanceof File) current.volume.failSync(node);
    throw error;
  }
}

function ftruncateSync(descriptor: number, size: number): void {
  current.volume.truncate(opened('write', descriptor).node, size);
}

function writeFileSync(file: string | number, content: string | Uint8Array, options?: { flush?: boolean }): void {
  if (typeof file === 'string') return withFile(file, 'w', descriptor => writeFileSync(descriptor, content, options));
  for (let rest = Buffer.from(content); rest.length > 0;) {
    const open = opened('write', file);
    const written = current.volume.write(open.node, rest, open.at);
    open.at += written;
    rest = rest.subarray(written);
  }
  if (options?.flush) fsyncSync(file);
}

function readFileSync(path: string, encoding?: BufferEncoding): string | Buffer {
  const bytes = withFile(path, 'r', descriptor => Buffer.from(opened('read', descriptor).node.bytes));
  return encoding === undefined ? bytes : bytes.toString(encoding);
}

function statSync(path: string, options?: { throwIfNoEntry: boolean }): { size: number; dev: number } | undefined {
  current.call('read', path);
  if (options?.throwIfNoEntry === false && current.volume.find(path) === undefined) return undefined;
  return { size: (current.volume.get(path) as File).bytes?.length, dev: 1 };
}

/** Like Node.js's, it hides every error. */
function existsSync(path: string): boolean {
  try {
    return statSync(path) !== undefined;
  } catch {
    return false;
  }
}

function mkdirSync(path: string, options?: { recursive: boolean }): string | undefined {
  current.call('name', path);
  if (current.volume.find(path) !== undefined) {
    if (options?.recursive) return undefined;
    throw systemError('EEXIST', path);
  }
  const first = options?.recursive ? mkdirSync(dirname(path), options) : undefined;
  current.volume.link(path, new Directory());
  return first ?? path;
}

function rmSync(path: string, options?: { force?: boolean }): void {
  current.call('name', path);
  if (options?.force && current.volume.find(path) === undefined) return;
  current.volume.get(path);
  current.volume.remove(path);
}

/** The callback form of a function. */
function inPool<Args extends unknown[]>(run: (...args: Args) => unknown) {
  return (...args: [...Args, (error: unknown, result?: unknown) => void]): void => {
    const done = args.pop() as (error: unknown, result?: unknown) => void;
    current.thread.tasks.push(() => {
      try {
        done(null, run(...(args as unknown as Args)));
      } catch (error) {
        if (current.isAlive) done(error);
      }
    });
  };
}

function unused(): never {
  throw new Error('not simulated');
}

/** One end of a channel between threads. */
export class Port extends EventEmitter {
  other!: Port;
  thread = current.thread;

  postMessage(message: unknown, transfer: ArrayBuffer[] = []): void {
    const copy = structuredClone(message, { transfer });
    this.other.thread.tasks.push(() => this.other.emit('message', copy));
  }
}

class Worker extends Port {
  constructor(url: URL, { workerData } = { workerData: { path: '' } }) {
    super();
    this.other = Object.assign(new Port(), { other: this, thread: current.addThread() });
    const main = workers[url.pathname.replace(/^.*\/|\..*$/g, '')]!;
    this.other.thread.tasks.push(() => main(this.other, workerData));
  }

  terminate(): Promise<void> {
    current.threads.delete(this.other.thread);
    return new Promise(resolve => this.thread.tasks.push(resolve));
  }
}

export const GLOBALS = {
  setImmediate: (run: (argument: unknown) => void, argument: unknown) => current.thread.tasks.push(() => run(argument)),
  setTimeout: (run: () => void, ms: number) => current.setTimer(run, ms),
  setInterval: (run: () => void, ms: number) => current.setTimer(run, ms, ms),
  clearTimeout: (timer: ReturnType<Process['setTimer']>) => current.timers.delete(timer),
  performance: { now: () => current.nowMs },
};

export const MODULES: Readonly<Record<string, object>> = {
  'node:fs': {
    constants,
    openSync,
    writeSync,
    fsyncSync,
    ftruncateSync,
    writeFileSync,
    readFileSync,
    statSync,
    existsSync,
    accessSync: statSync,
    mkdirSync,
    rmSync,
    fdatasyncSync: fsyncSync,
    open: inPool(openSync),
    fsync: inPool(fsyncSync),
    fdatasync: inPool(fsyncSync),
    write: inPool((...args: Parameters<typeof writeSync>) => ({ bytesWritten: writeSync(...args) })),
    closeSync: (descriptor: number) => current.close(descriptor),
    truncateSync: (path: string, size: number) => withFile(path, 'r+', descriptor => ftruncateSync(descriptor, size)),
    readdirSync: (path: string) =>
      withFile(path, 'r', descriptor => [...opened<Directory>('read', descriptor).node.entries.keys()].sort()),
    readSync(descriptor: number, target: Buffer, from: number, length: number, at: number): number {
      const { bytes } = opened('read', descriptor).node;
      return bytes.subarray(at, at + length).copy(target, from);
    },
    writevSync(descriptor: number, parts: readonly Uint8Array[], at: number): number {
      return current.volume.write(opened('write', descriptor).node, Buffer.concat(parts), at);
    },
    renameSync(from: string, to: string): void {
      current.call('name', to);
      current.volume.rename(from, to);
    },
    rmdirSync(path: string): void {
      if ((current.volume.get(path) as Directory).entries.size > 0) throw systemError('ENOTEMPTY', path);
      rmSync(path);
    },
    statfsSync(): object {
      const { totalBytes, freeBytes } = current.volume;
      return { bsize: SECTOR_BYTES, blocks: totalBytes / SECTOR_BYTES, bavail: freeBytes / SECTOR_BYTES };
    },
    linkSync: unused,
  },
  'node:fs/promises': {
    rm: promisify(inPool(rmSync)),
    mkdir: unused,
    readFile: unused,
    writeFile: unused,
    statfs: unused,
  },
  'node:timers/promises': {
    setImmediate: promisify(
      inPool((_: unknown, options?: { signal?: AbortSignal }) => options?.signal?.throwIfAborted()),
    ),
  },
  'node:crypto': {
    randomBytes: (length: number) => Buffer.alloc(length, Buffer.from(Uint32Array.of(current.random.uint32()).buffer)),
  },
  'node:worker_threads': { Worker },
  // SQLite, which holds the lock, would use the real file system.
  './store-lock.ts': { lockStore: () => ({ close() {} }) },
};
