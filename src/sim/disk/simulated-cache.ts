import type { CacheFiles } from '../../lib/ports/cache-files.ts';
import { runInSlices, type Steps } from '../../lib/steps.ts';
import type { ScratchDrive } from './simulated-scratch.ts';

/** Cache files have the faults of scratch files. */
export interface CacheDrive extends ScratchDrive {
  readonly cacheFiles: Map<string, readonly Uint8Array[]>;
}

type Failure = string | undefined;

/** One process's access to the cache files of its drive. */
export class SimulatedCache implements CacheFiles {
  readonly inherited: readonly string[];
  readonly #drive: CacheDrive;
  readonly #later: (action: () => void) => void;
  /** The first is running. */
  readonly #queue: (() => void)[] = [];

  /** @param later runs an action in a later event-loop iteration, unless the process has exited. */
  constructor(drive: CacheDrive, later: (action: () => void) => void) {
    this.inherited = [...drive.cacheFiles.keys()];
    this.#drive = drive;
    this.#later = later;
  }

  read(name: string, accept: (chunk: Uint8Array) => boolean, done: (failure: Failure) => void): void {
    this.#enqueue(this.#read(name, accept), done);
  }

  write(name: string, bytes: number, chunks: Iterable<Uint8Array>, done: (failure: Failure) => void): void {
    this.#enqueue(this.#write(name, bytes, chunks), done);
  }

  delete(name: string): void {
    this.#enqueue(this.#delete(name), () => {});
  }

  *#read(name: string, accept: (chunk: Uint8Array) => boolean): Steps<Failure> {
    const chunks = this.#drive.cacheFiles.get(name);
    if (chunks === undefined) return 'No such file or directory';
    for (const chunk of chunks) {
      if (this.#drive.damagesScratch() || !accept(new Uint8Array(chunk))) return 'it is damaged';
      yield;
    }
    return undefined;
  }

  *#write(name: string, bytes: number, chunks: Iterable<Uint8Array>): Steps<Failure> {
    const written: Uint8Array[] = [];
    for (const chunk of chunks) {
      if (bytes > this.#drive.scratchLimitBytes) return 'No space left on device';
      written.push(new Uint8Array(chunk));
      yield;
    }
    this.#drive.cacheFiles.set(name, written);
    return undefined;
  }

  *#delete(name: string): Steps<void> {
    yield;
    this.#drive.cacheFiles.delete(name);
  }

  #enqueue<T>(steps: Steps<T>, done: (result: T) => void): void {
    const run = (): void =>
      runInSlices(steps, this.#later, result => {
        this.#queue.shift();
        if (this.#queue.length > 0) this.#later(this.#queue[0]!);
        done(result);
      });
    if (this.#queue.push(run) === 1) this.#later(run);
  }
}
