import { appendFile, appendFileSync, fstatSync, write as writeFile } from 'node:fs';

/** Text is dropped while this much is queued for a full disk or a stalled reader. */
const MAX_WAITING_CHARS = 1024 * 1024;
const RETRY_MS = 1_000;
const NOTHING = Buffer.alloc(0);

/** Writes bytes, and reports how many were written on completion or failure. */
export type WriteBytes = (bytes: Buffer, done: (error: unknown, written: number) => void) => void;

/**
 * Output that never blocks or crashes the process. Failed writes are retried every second, and new text is dropped once
 * 1 MiB is queued.
 */
export class TextOutput {
  readonly #write: WriteBytes;
  /** The bytes in flight or awaiting a retry. */
  #current: Buffer = NOTHING;
  #isWriting = false;
  #waiting = '';
  #dropped = 0;

  constructor(write: WriteBytes) {
    this.#write = write;
  }

  write(text: string): void {
    if (this.#waiting.length + text.length > MAX_WAITING_CHARS) {
      this.#dropped++;
      return;
    }
    this.#waiting += text;
    if (this.#current.length === 0) this.#writeNext();
  }

  /** The number of writes dropped since the last call; 0 while output is still queued. */
  takeDropped(): number {
    if (this.#current.length > 0) return 0;
    const dropped = this.#dropped;
    this.#dropped = 0;
    return dropped;
  }

  /**
   * Writes all queued text. Call this when the process exits.
   *
   * @param isAborted whether the exit may abort a write in progress, which is then repeated.
   */
  flush(isAborted = false): void {
    const rest = Buffer.concat([this.#isWriting && !isAborted ? NOTHING : this.#current, Buffer.from(this.#waiting)]);
    this.#waiting = '';
    if (rest.length > 0) this.#write(rest, () => {});
  }

  #writeNext(): void {
    if (this.#current.length === 0) {
      this.#current = Buffer.from(this.#waiting);
      this.#waiting = '';
    }
    if (this.#current.length === 0) return;
    this.#isWriting = true;
    this.#write(this.#current, (error, written) => {
      this.#isWriting = false;
      this.#current = this.#current.subarray(written);
      if (error) setTimeout(() => this.#writeNext(), RETRY_MS).unref();
      else this.#writeNext();
    });
  }
}

let ofProcess: TextOutput | undefined;

export function standardOutput(): TextOutput {
  if (ofProcess === undefined) {
    const output = new TextOutput(fstatSync(1).isFile() ? toFile : toStream);
    // Node.js completes pending file writes before the process exits.
    process.on('exit', () => output.flush());
    // Without a listener an error would crash the process.
    process.stdout.on('error', () => {});
    ofProcess = output;
  }
  return ofProcess;
}

/** Appends to a file. As in Redis, each write opens the file again, so that it can be rotated without a signal. */
export function fileOutput(path: string): TextOutput {
  let isExiting = false;
  const output = new TextOutput((bytes, done) => {
    if (!isExiting) return appendFile(path, bytes, error => done(error, error ? 0 : bytes.length));
    try {
      appendFileSync(path, bytes);
    } catch {
      // There is nowhere left to report this.
    }
  });
  process.on('exit', () => {
    isExiting = true;
    output.flush(true);
  });
  return output;
}

/** `process.stdout` writes to a file synchronously, and would block on a hung disk. */
const toFile: WriteBytes = (bytes, done) => writeFile(1, bytes, done);

/** For a pipe or terminal. Whatever fits is written immediately, including the last lines before an exit. */
const toStream: WriteBytes = (bytes, done) => {
  process.stdout.write(bytes, error => done(error, error ? 0 : bytes.length));
};
