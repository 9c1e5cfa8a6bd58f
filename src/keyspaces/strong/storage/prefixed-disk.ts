import type { DiskDone, DiskEntry, DiskReader, TableDisk } from '../../../ports/disk.ts';

/** The keys of a disk that begin with a prefix, as a disk of their own. Batches and flushes are shared. */
export class PrefixedDisk implements TableDisk {
  readonly #disk: TableDisk;
  readonly #prefix: Buffer;
  /** The prefix, and room for most keys. */
  readonly #scratch: Buffer;

  constructor(disk: TableDisk, prefix: Buffer) {
    this.#disk = disk;
    this.#prefix = prefix;
    this.#scratch = Buffer.concat([prefix], 1_024);
  }

  get pendingBytes(): number {
    return this.#disk.pendingBytes;
  }

  get backlogBytes(): number {
    return this.#disk.backlogBytes;
  }

  get lost(): string | undefined {
    return this.#disk.lost;
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    const length = this.#prefix.length + key.length;
    if (length > this.#scratch.length) return this.#disk.put(this.#prefixed(key), value, tail);
    this.#scratch.set(key, this.#prefix.length);
    this.#disk.put(this.#scratch.subarray(0, length), value, tail);
  }

  delete(key: Uint8Array): void {
    this.#disk.delete(this.#prefixed(key));
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    this.#disk.deleteRange(this.#prefixed(from), this.#prefixed(to));
  }

  requireSchema(version: number): void {
    this.#disk.requireSchema(version);
  }

  flush(done: DiskDone, isAwaited?: boolean): void {
    this.#disk.flush(done, isAwaited);
  }

  scan(from: Uint8Array, to: Uint8Array, reader: DiskReader): void {
    const { length } = this.#prefix;
    this.#disk.scan(this.#prefixed(from), this.#prefixed(to), {
      entry: found => reader.entry(new UnprefixedEntry(found, length)),
      damaged: key => reader.damaged(key.subarray(length)),
      end: failure => reader.end(failure),
    });
  }

  #prefixed(key: Uint8Array): Buffer {
    return Buffer.concat([this.#prefix, key]);
  }
}

class UnprefixedEntry implements DiskEntry {
  readonly bytes: Buffer;
  readonly keyAt: number;
  readonly valueAt: number;
  readonly end: number;

  constructor({ bytes, keyAt, valueAt, end }: DiskEntry, prefixLength: number) {
    this.bytes = bytes;
    this.keyAt = keyAt + prefixLength;
    this.valueAt = valueAt;
    this.end = end;
  }

  get key(): Buffer {
    return this.bytes.subarray(this.keyAt, this.valueAt);
  }

  get value(): Buffer {
    return this.bytes.subarray(this.valueAt, this.end);
  }
}
