import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import type { BlobRef, Blobs } from '../allocator/blobs.ts';
import { NO_BLOCK } from '../allocator/slab-page.ts';
import { CounterCodec, hasLifetimes } from '../records/counter-codec.ts';
import { type Counter, type Lifetimes, oldestStampOf } from '../records/counter-crdt.ts';
import { extraBytesOf } from '../records/hyperloglog-crdt.ts';

const [MARK_AT, OLDEST_AT, STATE_AT] = [0, 8, 16];

/** Writes actors by number, since the bytes never leave the process. */
const CODEC = new CounterCodec({
  writeDot(to, actor, stamp) {
    to.varint(actor);
    to.f64(stamp);
  },
  readDot: input => ({ actor: input.varint(), stamp: input.f64() }),
  readStamp: input => input.f64(),
});

const out = new ByteWriter();

/**
 * The counter CRDTs of a store's records, each in a blob:
 *
 *     mark f64 · oldest timestamp f64 · the rest, as `CounterCodec`
 */
export class PackedCounters {
  readonly #blobs: Blobs;
  #count = 0;
  /** Whether any counter has had `Lifetimes`. */
  hadLifetimes = false;
  /** The last counter that was used. One increment reads it several times. */
  #cachedRef: BlobRef = NO_BLOCK;
  #cached: Counter | undefined;

  constructor(blobs: Blobs) {
    this.#blobs = blobs;
  }

  get count(): number {
    return this.#count;
  }

  add(counter: Counter): BlobRef {
    out.reset();
    out.f64(counter.mark);
    out.f64(oldestStampOf(Number.POSITIVE_INFINITY, counter));
    CODEC.write(out, counter);
    const ref = this.#blobs.copy(out.view());
    this.#count++;
    if (counter.lifetimes !== undefined) this.hadLifetimes = true;
    // The base's value and the registers may be views of the caller's memory.
    this.#cachedRef = counter.baseValue === undefined && extraBytesOf(counter.sketches) === 0 ? ref : NO_BLOCK;
    this.#cached = counter;
    return ref;
  }

  read(ref: BlobRef): Counter {
    if (ref !== this.#cachedRef) {
      const bytes = this.#blobs.view(ref);
      this.#cached = CODEC.read(readerOf(bytes, STATE_AT), () => bytes.readDoubleBE(MARK_AT));
      this.#cachedRef = ref;
    }
    return this.#cached!;
  }

  /** Decodes only a counter that has them. */
  lifetimesOf(ref: BlobRef): Lifetimes | undefined {
    return ref === this.#cachedRef || hasLifetimes(this.#blobs.view(ref)[STATE_AT]!)
      ? this.read(ref).lifetimes
      : undefined;
  }

  markOf(ref: BlobRef): number {
    return ref === this.#cachedRef ? this.#cached!.mark : this.#blobs.view(ref).readDoubleBE(MARK_AT);
  }

  oldestStampOf(ref: BlobRef): Stamp {
    if (ref === this.#cachedRef) return oldestStampOf(Number.POSITIVE_INFINITY, this.#cached);
    return this.#blobs.view(ref).readDoubleBE(OLDEST_AT);
  }

  free(ref: BlobRef): void {
    this.#blobs.free(ref);
    this.#count--;
  }

  /** Call after blobs have been relocated: the cached ref may now name another counter. */
  dropCache(): void {
    this.#cachedRef = NO_BLOCK;
  }

  /** Call after clearing the blobs. */
  clear(): void {
    this.#count = 0;
  }
}
