import { ByteWriter } from '../lib/byte-writer.ts';
import { isReused, ownCopy } from '../lib/own-bytes.ts';
import type { Disk, StagedChanges } from '../lib/ports/disk.ts';
import { keyName } from '../protocol/redis/key-limits.ts';
import { MAX_INLINE_VALUE } from '../storage/hash-table/record-layout.ts';
import { COALESCED_KEYS, MIN_COALESCED_BYTES } from '../types/dataset/changes.ts';
import type { Changes } from './record-table.ts';

/** Once this much is staged, writes of medium size are coalesced by key. */
const COALESCE_AFTER_BYTES = 2 << 20;

/** The keys of coalesced writes are on the heap, so long ones are staged sooner. */
const MAX_COALESCED_KEY_BYTES = 8 << 20;

type StagingDisk = Changes & Pick<Disk, 'stage'>;

interface Put {
  readonly value: Uint8Array;
  /** The end of the value, kept by reference. */
  readonly tail: Uint8Array | undefined;
}

/**
 * Buffers a replica's disk writes. A Raft entry or a mirror's delta may be applied over several event-loop iterations,
 * but must reach the disk atomically, so its changes are released into the open batch together.
 *
 * Every command rewrites its key's whole record, so writes are coalesced: consecutive ones always, and others by key if
 * the value is large or much is staged. An ordinary entry thus pays for no lookups.
 */
export class BufferedChanges implements Changes {
  readonly largeBytes = MAX_INLINE_VALUE + 1;
  readonly #disk: StagingDisk;
  #staged: StagedChanges;
  #stagedBytes = 0;
  #deletedBytes = 0;
  /** The last put, which is staged unless the next one replaces it. The key is empty if there is none. */
  readonly #heldKey = new ByteWriter(256);
  readonly #heldValue = new ByteWriter();
  /** Puts that come after all buffered changes of their key, by key in latin1. */
  readonly #latest = new Map<string, Put>();
  #maxLatest = COALESCED_KEYS;
  /** The keys that were added to `#latest` since the last spill. */
  #newKeyBytes = 0;

  constructor(disk: StagingDisk) {
    this.#staged = disk.stage();
    this.#disk = disk;
  }

  /** About what `release` would pass to the disk. */
  get bytes(): number {
    let bytes = this.#stagedBytes + this.#deletedBytes;
    if (this.#latest.size === 0) return bytes;
    for (const [name, { value, tail }] of this.#latest) bytes += name.length + value.length + (tail?.length ?? 0);
    return bytes;
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    if (tail === undefined && (this.#stagedBytes < COALESCE_AFTER_BYTES || value.length < MIN_COALESCED_BYTES))
      return this.#hold(key, value);
    const { size } = this.#latest;
    // The store may move or free a value in its slab before the disk has written it.
    const kept = tail !== undefined && isReused(tail) ? ownCopy(tail) : tail;
    this.#latest.set(keyName(key), { value: ownCopy(value), tail: kept });
    if (this.#latest.size > size) this.#newKeyBytes += key.length;
    if (this.#latest.size > this.#maxLatest || this.#newKeyBytes > MAX_COALESCED_KEY_BYTES) this.#spill();
  }

  /** Stages the copied values of `#latest`, which is more compact. */
  #spill(): void {
    for (const [name, { value, tail }] of this.#latest)
      if (tail === undefined) this.#hold(Buffer.from(name, 'latin1'), value);
    this.#maxLatest = this.#latest.size + COALESCED_KEYS;
    this.#newKeyBytes = 0;
  }

  delete(key: Uint8Array): void {
    if (this.#latest.size > 0) this.#latest.delete(keyName(key));
    this.#stageHeld();
    this.#staged.delete(key);
    this.#deletedBytes += key.length;
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    const [first, end] = [keyName(from), keyName(to)];
    for (const key of this.#latest.keys()) if (key >= first && key < end) this.#latest.delete(key);
    this.#stageHeld();
    this.#staged.deleteRange(from, to);
  }

  #hold(key: Uint8Array, value: Uint8Array): void {
    if (this.#latest.size > 0) this.#latest.delete(keyName(key));
    if (this.#heldKey.length !== key.length || !this.#heldKey.has(0, key)) {
      this.#stageHeld();
      this.#heldKey.raw(key);
    }
    this.#heldValue.reset();
    this.#heldValue.raw(value);
  }

  #stageHeld(): void {
    if (this.#heldKey.length === 0) return;
    this.#staged.put(this.#heldKey.view(), this.#heldValue.view());
    this.#stagedBytes += this.#heldKey.length + this.#heldValue.length;
    this.#heldKey.reset();
  }

  /** Forgets the buffered changes. */
  discard(): void {
    this.#staged = this.#disk.stage();
    this.#reset();
  }

  /** Passes the buffered changes to the disk. */
  release(): void {
    this.#stageHeld();
    this.#staged.commit();
    for (const [name, { value, tail }] of this.#latest) this.#disk.put(Buffer.from(name, 'latin1'), value, tail);
    this.#reset();
  }

  #reset(): void {
    this.#heldKey.reset();
    this.#stagedBytes = this.#deletedBytes = 0;
    if (this.#latest.size > 0) this.#latest.clear();
    this.#maxLatest = COALESCED_KEYS;
    this.#newKeyBytes = 0;
  }
}
