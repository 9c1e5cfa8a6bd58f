import { type Batch, MAX_SMALL_BYTES, type Probe, Segment, slotBytes } from './segment.ts';
import { type VectorSpec, vectorBytes } from './vector-spec.ts';

const MAX_SEGMENT_BYTES = 64 * 2 ** 20;
const GROWTH = 1.25;
const UNMEASURED = -1;
/** A distance has a fixed cost, with its lookups and heap operations, and reads a vector from a random address. */
const DISTANCE_NS = 100;
const BYTES_PER_NS = 7.5;

/**
 * The vectors of an index, in slots 0 to `length` − 1 without gaps. The first segment is copied to grow while it is
 * small, and to shrink once half of its vectors are gone. Beyond it, the store grows and shrinks by whole segments.
 */
export class VectorStore {
  /** The estimated time of one distance. An integer, so that sums are exact. */
  readonly distanceNs: number;
  readonly #spec: VectorSpec;
  readonly #segments: Segment[] = [];
  /** A full segment has 2^shift slots. */
  readonly #shift: number;
  readonly #mask: number;
  readonly #maxSmallSlots: number;
  #length = 0;
  /** The slots that take memory. The OS commits a large segment as it is written, and gets no part of it back. */
  #committed = 0;

  constructor(spec: VectorSpec) {
    this.distanceNs = DISTANCE_NS + Math.ceil(vectorBytes(spec) / BYTES_PER_NS);
    this.#spec = spec;
    this.#shift = 31 - Math.clz32(MAX_SEGMENT_BYTES / slotBytes(spec));
    this.#mask = (1 << this.#shift) - 1;
    this.#maxSmallSlots = MAX_SMALL_BYTES / slotBytes(spec);
  }

  get length(): number {
    return this.#length;
  }

  get bytes(): number {
    return this.#committed * slotBytes(this.#spec);
  }

  get capacity(): number {
    return this.#segments.length * (this.#segments[0]?.capacity ?? 0);
  }

  /** Adapts the capacity to `slots`, at least `length`. @throws RangeError, and keeps all vectors. */
  fit(slots: number): void {
    const full = this.#mask + 1;
    const wanted = Math.ceil(GROWTH * slots);
    const mustGrow = this.capacity < Math.min(slots, full);
    if (mustGrow || 2 * slots + 1 < Math.min(this.#committed, full))
      this.#moveTo(wanted <= this.#maxSmallSlots ? wanted : full);
    while (this.capacity < slots) this.#segments.push(new Segment(this.#spec, full));
    // The margin keeps a length that oscillates from allocating a segment each time.
    while (this.capacity - slots > 1.125 * full) this.#segments.pop()!.release();
    this.#committed = Math.min(Math.max(this.#committed, slots), this.capacity);
  }

  clear(): void {
    for (const segment of this.#segments.splice(0)) segment.release();
    this.#length = 0;
    this.#committed = 0;
  }

  /** Copies the vector into a slot that `fit` has provided. */
  write(slot: number, vector: Probe): void {
    this.#segments[slot >> this.#shift]!.write(slot & this.#mask, vector);
    this.#length = Math.max(this.#length, slot + 1);
  }

  /** Writes the slot after the last one. @returns that slot. */
  push(vector: Probe): number {
    this.write(this.#length, vector);
    return this.#length - 1;
  }

  /** Moves the last vector into `slot`. */
  swapRemove(slot: number): void {
    this.write(slot, this.view(this.#length - 1));
    this.#length--;
  }

  /** Valid until the store changes. */
  view(slot: number): Probe {
    return this.#segments[slot >> this.#shift]!.view(slot & this.#mask);
  }

  normOf(slot: number): number {
    return this.#segments[slot >> this.#shift]!.normOf(slot & this.#mask);
  }

  equals(slot: number, bytes: Uint8Array): boolean {
    return Buffer.compare(this.view(slot).bytes, bytes) === 0;
  }

  distance(probe: Probe, slot: number): number {
    return this.#segments[slot >> this.#shift]!.distance(probe, slot & this.#mask);
  }

  /** Fills in the distances and norms of a batch. */
  measure(probe: Probe, batch: Batch): void {
    const { slots, count, norms } = batch;
    for (let at = 0; at < count; at++) norms[at] = UNMEASURED;
    for (let at = 0; at < count; at++) {
      if (norms[at] !== UNMEASURED) continue;
      const segment = slots[at]! >> this.#shift;
      this.#segments[segment]!.measure(probe, batch, at, segment << this.#shift);
    }
  }

  #moveTo(capacity: number): void {
    const segment = new Segment(this.#spec, capacity);
    if (this.#length > 0) segment.copyFrom(this.#segments[0]!, this.#length);
    for (const old of this.#segments.splice(0, this.#segments.length, segment)) old.release();
    this.#committed = capacity <= this.#maxSmallSlots ? capacity : this.#length;
  }
}
