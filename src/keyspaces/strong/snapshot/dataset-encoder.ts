import type { EncodedPage } from '../../../data/collections/pages/page-memory.ts';
import type { PageSnapshot } from '../../../data/collections/pages/page-snapshot.ts';
import type { Dataset } from '../../../data/dataset.ts';
import type { ValueTypes } from '../../../data/value-types.ts';
import type { ChunkedDoubles } from '../../../lib/chunked-array.ts';
import { GatherWriter } from '../../../lib/gather-writer.ts';
import { SLOT_COUNT } from '../../../redis/slots.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../../store/record-store.ts';
import { LARGE_BYTES } from '../../record-table.ts';
import { FrameQueue } from './frame-queue.ts';
import { type Frame, framed, PAGES } from './frames.ts';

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
  #hasLentPages = false;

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
    return this.#nextSlot === SLOT_COUNT && !this.hasPreserved && (this.#hasLentPages || this.#pages.isAtEnd);
  }

  /** Leaves the pages out of the frames. The caller may read them in any order until `end`. */
  lendPages(): PageSnapshot {
    this.#hasLentPages = true;
    return this.#pages;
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
    const store = this.#store;
    const slot = this.#nextSlot;
    this.#beginSlot(slot);
    const headerBytes = out.totalLength;
    let hash = this.#nextHash;
    while (hash >= 0 && out.totalLength < FRAME_BYTES)
      hash = store.scan(slot, hash, KEYS_PER_SCAN, ref => {
        if (store.records.newestStampOf(ref) <= this.#version) this.#writeKey(ref);
      });
    if (hash < 0) this.#nextSlot++;
    this.#nextHash = Math.max(0, hash);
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

const out = new GatherWriter(LARGE_BYTES);

function writePage({ page, content, tail }: EncodedPage): void {
  out.u32(page);
  if (tail === undefined) return out.bytes(content);
  out.u32(content.length + tail.length);
  out.raw(content);
  out.raw(tail);
}
