import { ByteWriter } from '../../../lib/byte-writer.ts';
import type { DiskDone, DiskReader, StagedChanges, TableDisk } from '../../../lib/ports/disk.ts';
import type { ScratchSpace } from '../../../lib/ports/scratch-space.ts';
import type { SpaceAccount } from '../../../lib/ports/space-account.ts';

/** The keys of a disk that begin with a prefix, as a disk of their own. Batches and flushes are shared. */
export class PrefixedDisk implements TableDisk {
  readonly scratch: ScratchSpace;
  readonly lost: string | undefined;
  readonly #disk: TableDisk;
  readonly #prefix: Buffer;
  readonly #key = new ByteWriter(256);

  constructor(disk: TableDisk, prefix: Buffer) {
    this.scratch = disk.scratch;
    this.lost = disk.lost;
    this.#disk = disk;
    this.#prefix = prefix;
  }

  get pendingBytes(): number {
    return this.#disk.pendingBytes;
  }

  get backlogBytes(): number {
    return this.#disk.backlogBytes;
  }

  get space(): SpaceAccount {
    return this.#disk.space;
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    this.#disk.put(this.#prefixedView(key), value, tail);
  }

  delete(key: Uint8Array): void {
    this.#disk.delete(this.#prefixed(key));
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    this.#disk.deleteRange(this.#prefixed(from), this.#prefixed(to));
  }

  stage(): StagedChanges {
    const staged = this.#disk.stage();
    return {
      put: (key, value, tail) => staged.put(this.#prefixedView(key), value, tail),
      delete: key => staged.delete(this.#prefixedView(key)),
      deleteRange: (from, to) => staged.deleteRange(this.#prefixed(from), this.#prefixed(to)),
      commit: () => staged.commit(),
    };
  }

  flush(done: DiskDone, isAwaited?: boolean): void {
    this.#disk.flush(done, isAwaited);
  }

  scan(from: Uint8Array, to: Uint8Array, reader: DiskReader): void {
    const { length } = this.#prefix;
    this.#disk.scan(this.#prefixed(from), this.#prefixed(to), {
      entry: found => {
        found.keyAt += length;
        reader.entry(found);
      },
      damaged: key => reader.damaged(key.subarray(length)),
      end: failure => reader.end(failure),
    });
  }

  /** Valid until the next call. */
  #prefixedView(key: Uint8Array): Buffer {
    this.#key.reset();
    this.#key.raw(this.#prefix);
    this.#key.raw(key);
    return this.#key.view();
  }

  #prefixed(key: Uint8Array): Buffer {
    return Buffer.concat([this.#prefix, key]);
  }
}
