import { LARGE_BYTES } from '../../../engine-host/record-table.ts';
import { readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import type { ChunkedDoubles } from '../../../lib/chunked-array.ts';
import { Fifo } from '../../../lib/fifo.ts';
import { GatherWriter } from '../../../lib/gather-writer.ts';
import { ownCopy } from '../../../lib/own-bytes.ts';
import { totalLength } from '../../../lib/sum.ts';
import type { Reservation, WorkingMemory } from '../../../lib/working-memory.ts';
import { SLOT_COUNT } from '../../../protocol/redis/slots.ts';
import { MAX_INLINE_VALUE } from '../../../storage/hash-table/record-layout.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../../storage/record-store.ts';
import type { ValueType } from '../../../storage/records/value-type.ts';
import type { EncodedPage } from '../../../types/collections/pages/page-memory.ts';
import type { PageSnapshot } from '../../../types/collections/pages/page-snapshot.ts';
import type { StoredPages } from '../../../types/collections/stored-elements.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import type { ValueTypes } from '../../../types/dataset/value-types.ts';
import { type Frame, framed, PAGES } from './frames.ts';

const BLOCK_BYTES = 64 << 10;

/** Frames whose order does not matter. Short ones are joined into blocks, so that the heap has no object for each. */
class FrameQueue {
  byteLength = 0;
  readonly #closed = new Fifo<Frame>();
  #open: ByteWriter | undefined;

  put(frame: Frame): void {
    const length = totalLength(frame);
    this.byteLength += length;
    if (length >= BLOCK_BYTES) return this.#closed.put(frame);
    this.#open ??= new ByteWriter();
    for (const part of frame) this.#open.raw(part);
    if (this.#open.length >= BLOCK_BYTES) this.#close(this.#open);
  }

  /** Removes one or more whole frames. The queue must not be empty. */
  take(): Frame {
    if (this.#closed.isEmpty) this.#close(this.#open!);
    const frames = this.#closed.peek()!;
    this.#closed.drop();
    this.byteLength -= totalLength(frames);
    return frames;
  }

  /** The copy shares the blocks. */
  clone(): FrameQueue {
    const [copy, all] = [new FrameQueue(), [] as Frame[]];
    while (this.byteLength > 0) all.push(this.take());
    for (const queue of [this, copy]) for (const frames of all) queue.put(frames);
    return copy;
  }

  #close(open: ByteWriter): void {
    this.#closed.put([ownCopy(open.view())]);
    open.reset();
  }
}

/** The views are valid until the dataset changes. @param deadline the expiry on the log's clock. */
export type EachRecord = (key: Buffer, type: ValueType, deadline: number, value: Buffer) => void;

/**
 * Encodes the keys and pages of a dataset as they were when the encoder was created.
 *
 * A cursor walks the keys by slot and hash. Every change gives its key a higher version than the snapshot's, so the
 * cursor skips keys that have changed since. Such a key is encoded just before its first change instead
 * (copy-on-write). No step handles a whole slot, which may hold all keys if they share a hash tag.
 */
export class DatasetEncoder {
  /** The dataset's size at the start. */
  readonly bytes: number;
  readonly #dataset: Dataset;
  readonly #store: RecordStore;
  /** Undefined if keys are written without their types. */
  readonly #types: ValueTypes | undefined;
  readonly #pages: PageSnapshot;
  readonly #unlisten: () => void;
  /** The fraction of the dataset's memory that is in pages. */
  readonly #shareOfPages: number;
  /** The number of changes that the snapshot includes. */
  readonly #version: number;
  readonly #removedAt: ChunkedDoubles;
  /** Frames with the old records of keys that have changed ahead of the cursor. */
  #preserved = new FrameQueue();
  /** If the encoder can be rewound: the frames of all keys that have changed. */
  #changed: FrameQueue | undefined;
  #nextSlot = 0;
  #nextHash = 0;

  /** @param onCleared called if the dataset is cleared. The encoder then goes on with the old store. */
  constructor(dataset: Dataset, hasTypes: boolean, onCleared: () => void, isRewindable = false) {
    const { pages } = dataset.collections;
    this.bytes = Math.max(1, dataset.usedBytes);
    this.#dataset = dataset;
    this.#store = dataset.store;
    this.#types = hasTypes ? dataset.types : undefined;
    this.#version = dataset.shared.version;
    this.#removedAt = dataset.removedAt.clone();
    this.#pages = pages.snapshot();
    this.#pages.isRewindable = isRewindable;
    this.#changed = isRewindable ? new FrameQueue() : undefined;
    this.#shareOfPages = pages.usedBytes / this.bytes;
    this.#unlisten = dataset.listen({
      readsStore: true,
      beforeChange: (slot, hash, ref) => this.#preserve(slot, hash, ref),
      cleared: () => {
        this.#unlisten();
        onCleared();
      },
    });
  }

  /** The fraction that has been encoded. */
  get progress(): number {
    const share = this.#shareOfPages;
    return (1 - share) * (this.#nextSlot / SLOT_COUNT) + share * this.#pages.progress;
  }

  get hasPreserved(): boolean {
    return this.#preserved.byteLength > 0;
  }

  /** The memory of the old keys and pages. After a flush, all of them are old. */
  get preservedBytes(): number {
    const flushedBytes = this.#store === this.#dataset.store ? 0 : this.bytes;
    return flushedBytes + this.#preserved.byteLength + (this.#changed?.byteLength ?? 0) + this.#pages.preservedBytes;
  }

  get isComplete(): boolean {
    return this.#nextSlot === SLOT_COUNT && !this.hasPreserved && this.#pages.isAtEnd;
  }

  /** For the caller of `visitRecords`, who may read them in any order until `end`. */
  get pages(): StoredPages {
    return this.#pages;
  }

  /** Reads the next few keys in place, instead of `takeFrame`. @returns false if there were no more. */
  visitRecords(isWanted: (slot: number) => boolean, each: EachRecord): boolean {
    const { records } = this.#store;
    const types = this.#types!;
    if (this.hasPreserved) this.#visitPreserved(isWanted, each);
    else if (this.#nextSlot === SLOT_COUNT) return false;
    else if (!isWanted(this.#nextSlot)) this.#nextSlot++;
    else {
      // The visitor may keep a large value by reference.
      this.#scan(KEYS_PER_VISIT, ref => {
        const value = records.valueView(ref);
        if (value.length > MAX_INLINE_VALUE) this.#dataset.share();
        each(records.keyView(ref), types.typeOf(records.actorOf(ref)), records.expiryAtMs(ref), value);
      });
    }
    return true;
  }

  #visitPreserved(isWanted: (slot: number) => boolean, each: EachRecord): void {
    const parts = this.#preserved.take();
    // Each frame has one key. One in several parts ends with its value, which may be too long to copy.
    const long = parts.length > 2 && parts.at(-1)!.length > MAX_COPIED_BYTES ? (parts.at(-1) as Buffer) : undefined;
    for (const input = readerOf(Buffer.concat(long ? parts.slice(0, -1) : parts)); input.remaining > 0;) {
      const [_length, slot, _removedAt, key] = [input.u32(), input.u16(), input.f64(), input.bytes()];
      const [type, _version, deadline, length] = [input.u8(), input.f64(), input.f64(), input.u32()];
      const value = long ?? input.raw(length);
      if (isWanted(slot)) each(key, this.#types!.typeAt(type), deadline, value);
    }
  }

  /** Advances the cursor by about this many keys of its slot, and visits those that have not changed. */
  #scan(count: number, visit: (ref: RecordRef) => void): void {
    const { records } = this.#store;
    const hash = this.#store.scan(this.#nextSlot, this.#nextHash, count, ref => {
      if (records.newestStampOf(ref) <= this.#version) visit(ref);
    });
    if (hash < 0) this.#nextSlot++;
    this.#nextHash = Math.max(0, hash);
  }

  /** Starts again at the first key. The frames may differ from those of the last pass. */
  rewind(): void {
    this.#pages.rewind();
    this.#nextSlot = 0;
    this.#nextHash = 0;
    this.#preserved = this.#changed!.clone();
  }

  /** Stops copying on write and frees the preserved records. */
  end(): void {
    this.#unlisten();
    this.#preserved = new FrameQueue();
    this.#changed = undefined;
    this.#pages.end();
  }

  /** Copy-on-write: encodes a record that is about to change, if it belongs to the snapshot and may yet be read. */
  #preserve(slot: number, hash: number, ref: RecordRef): void {
    const isAhead = slot > this.#nextSlot || (slot === this.#nextSlot && hash >= this.#nextHash);
    if (!isAhead && this.#changed === undefined) return;
    if (ref === NO_RECORD || this.#store.records.newestStampOf(ref) > this.#version) return;
    this.#beginSlot(slot);
    this.#writeKey(ref);
    const frame = this.#framed();
    if (isAhead) this.#preserved.put(frame);
    this.#changed?.put(frame);
  }

  /** The next frame, or several preserved ones. May be empty. */
  takeFrame(): Frame {
    if (this.hasPreserved) return this.#preserved.take();
    return this.#nextSlot < SLOT_COUNT ? this.#takeKeys() : this.#takePages();
  }

  /** The next keys of the cursor's slot; empty if the slot has never had any. */
  #takeKeys(): Frame {
    const slot = this.#nextSlot;
    this.#beginSlot(slot);
    const headerBytes = out.totalLength;
    while (this.#nextSlot === slot && out.totalLength < FRAME_BYTES)
      this.#scan(KEYS_PER_SCAN, ref => this.#writeKey(ref));
    return out.totalLength === headerBytes && this.#removedAt.get(slot) === 0 ? [] : this.#framed();
  }

  #framed(): Frame {
    // A referenced value must not be modified in place any more.
    if (out.hasReferences) this.#dataset.share();
    return framed(out);
  }

  #beginSlot(slot: number): void {
    out.reset();
    out.u16(slot);
    out.f64(this.#removedAt.get(slot));
  }

  #writeKey(ref: RecordRef): void {
    const store = this.#store;
    out.bytes(store.records.keyOf(ref));
    if (this.#types !== undefined) out.u8(this.#types.numberOf(store.records.actorOf(ref)));
    out.f64(store.records.newestStampOf(ref));
    out.f64(store.records.expiryAtMs(ref));
    out.bytes(store.records.valueView(ref));
  }

  /** The next pages; empty if there are none. */
  #takePages(): Frame {
    out.reset();
    out.u16(PAGES);
    const length = out.totalLength;
    while (out.totalLength < FRAME_BYTES) {
      const page = this.#pages.next();
      if (page === undefined) break;
      writePage(page);
    }
    return out.totalLength === length ? [] : this.#framed();
  }
}

/** A frame of keys or pages ends when it has this many bytes. */
const FRAME_BYTES = 64 << 10;
/** Keys that are encoded between two checks of the frame's length. */
const KEYS_PER_SCAN = 4;
const KEYS_PER_VISIT = 16;
/** A longer part of a frame can only be a value that is kept by reference. */
const MAX_COPIED_BYTES = 2 * LARGE_BYTES;

/** Old values up to this share of the data fit into the memory that is planned for the data. */
const UNCOUNTED_SHARE = 1 / 16;
/** Giving up a snapshot with less than this share of the working memory would not help. */
const SMALL_SHARE = 1 / 16;

/** Counts the preserved values as working memory. @returns false if the node cannot afford them. */
export function reservePreserved(
  datasets: readonly DatasetEncoder[],
  held: Reservation,
  memory: WorkingMemory,
): boolean {
  const bytes = datasets.reduce((sum, each) => sum + each.preservedBytes - UNCOUNTED_SHARE * each.bytes, 0);
  held.resize(Math.max(0, Math.floor(bytes)));
  return memory.freeBytesOf('external') >= 0 || bytes < SMALL_SHARE * memory.limitOf('external');
}

const out = new GatherWriter(LARGE_BYTES);

function writePage({ page, content, tail }: EncodedPage): void {
  out.u32(page);
  if (tail === undefined) return out.bytes(content);
  out.u32(content.length + tail.length);
  out.raw(content);
  out.raw(tail);
}
