import { type ByteRange, copyOfRange, rangeOf } from '../../lib/byte-range.ts';
import { bufferView, isReused } from '../../lib/own-bytes.ts';
import { poison } from '../../lib/poison.ts';
import { BlockPool } from './block-pool.ts';

/** Larger payloads are kept by reference; for smaller ones a copy is cheaper than a separate segment. */
export const BY_REFERENCE_BYTES = 16_384;

/** Up to these sizes a loop is faster than `TypedArray.set`, which needs a view for a part of the source. */
const LOOP_WHOLE_BYTES = 24;
const LOOP_PART_BYTES = 40;
const NO_BLOCK: Buffer = Buffer.alloc(0);

/** Beyond this many pending bytes, blocks are so large that the allocator returns them to the system. They are not pooled. */
const LONG_REPLY_BYTES = 4 << 20;
const LARGE_BLOCK_BYTES = 1 << 20;

interface FullBlock {
  readonly block: Buffer;
  /** The number of pending bytes up to its end. */
  readonly end: number;
}

interface LargeBlock {
  readonly memory: ArrayBuffer;
  /** The number of pending bytes before it. */
  readonly offset: number;
}

/**
 * Bytes to be sent to a socket, in order: small ones copied into blocks, large payloads by reference.
 *
 *     block   ├── taken ──┼── pending ──┼────── free ──────┤
 *                       #start        #end
 *
 * Ownership of the memory:
 *
 * 1. `takeSegments` lends the pending bytes to the socket. Later bytes are written after them or into another block,
 *    so lent bytes are never overwritten.
 * 2. `recycle` says that the socket has passed all lent bytes to the kernel (`socket.writableLength === 0`). Only then
 *    are blocks reused, by this writer or another one. `recycleWritten` does so for the start of a long reply.
 * 3. Without `recycle`, the next `takeSegments` drops the lent blocks, and the garbage collector frees them once the
 *    socket has finished. That is slower, but correct.
 */
export class ReplyBuffer {
  readonly #pool: BlockPool;
  #block: Buffer = NO_BLOCK;
  /** A cache of `#block.buffer`, which is slow. A block has its memory to itself. */
  #memory: ArrayBufferLike | undefined;
  #start = 0;
  #end = 0;
  /** The pending bytes that precede `block[start, end)`. */
  #segments: Buffer[] = [];
  #segmentsBytes = 0;
  /** Full blocks whose bytes are in `#segments`. */
  #full: FullBlock[] = [];
  /** Full blocks whose bytes were lent by the last `takeSegments`. */
  #lent: FullBlock[] = [];
  /** How many bytes that call has lent. */
  #lentBytes = 0;
  /** Those that have never been lent. They are freed explicitly: the garbage collector would let several replies pile up. */
  #large: LargeBlock[] = [];

  constructor(pool = new BlockPool()) {
    this.#pool = pool;
  }

  get byteLength(): number {
    return this.#segmentsBytes + this.#end - this.#start;
  }

  /** A pending byte, or undefined beyond the last. Searches from the end. */
  protected byteAt(offset: number): number | undefined {
    if (offset >= this.byteLength) return undefined;
    let start = this.#segmentsBytes;
    if (offset >= start) return this.#block[this.#start + offset - start];
    for (let i = this.#segments.length - 1; ; i--) {
      const segment = this.#segments[i]!;
      start -= segment.length;
      if (offset >= start) return segment[offset - start];
    }
  }

  /** Returns all pending bytes and lends them to the caller, as described above. Empty if nothing is pending. */
  takeSegments(): Buffer[] {
    if (this.byteLength === 0) return [];
    this.#seal();
    const segments = this.#segments;
    this.#segments = [];
    this.#lentBytes = this.#segmentsBytes;
    this.#segmentsBytes = 0;
    this.#lent = this.#full;
    this.#full = [];
    if (this.#large.length > 0) this.#large = [];
    return segments;
  }

  /** Like `takeSegments`, in one piece. */
  take(): Buffer {
    if (this.#segments.length > 0 || this.#full.length > 0) return Buffer.concat(this.takeSegments());
    const start = this.#start;
    this.#start = this.#end;
    this.#memory ??= this.#block.buffer;
    return bufferView(this.#memory, start, this.#end - start);
  }

  /** Like `take`, without the cost of a view. */
  takeRange(): ByteRange {
    if (this.#segments.length > 0 || this.#full.length > 0) return rangeOf(this.take());
    const start = this.#start;
    this.#start = this.#end;
    return { bytes: this.#block, start, end: this.#end };
  }

  /** Empties the buffer into a new one, which has its first `length` bytes. */
  takeCopy(length = this.byteLength): Buffer {
    const isInBlock = this.#segments.length === 0 && this.#full.length === 0;
    const copy = isInBlock
      ? copyOfRange(this.#block, this.#start, this.#start + length)
      : Buffer.concat(this.takeSegments(), length);
    this.#start = this.#end;
    this.recycle();
    return copy;
  }

  /** Like `takeCopy`, into a separate buffer for each part. @param ends the offset at which each part ends. */
  takeCopies(ends: readonly number[]): Buffer[] {
    const segments = this.takeSegments();
    let [index, from] = [0, 0];
    const copies = ends.map((end, i) => {
      const copy = Buffer.allocUnsafe(end - (ends[i - 1] ?? 0));
      for (let at = 0; at < copy.length;) {
        const copied = segments[index]!.copy(copy, at, from);
        at += copied;
        from += copied;
        if (from === segments[index]!.length) [index, from] = [index + 1, 0];
      }
      return copy;
    });
    this.recycle();
    return copies;
  }

  discard(): void {
    this.takeSegments();
    this.recycle();
  }

  /** Discards pending bytes beyond `byteLength`. */
  truncate(byteLength: number): void {
    this.#seal();
    // The remaining segments keep their blocks alive. The others become garbage now, not with the next `takeSegments`.
    this.#full = [];
    while (this.#segmentsBytes > byteLength) {
      const last = this.#segments.pop()!;
      this.#segmentsBytes -= last.length;
      const kept = last.subarray(0, Math.max(0, byteLength - this.#segmentsBytes));
      if (kept.length > 0) this.#segments.push(kept);
      this.#segmentsBytes += kept.length;
    }
    while (this.#large.length > 0 && this.#large.at(-1)!.offset >= byteLength) {
      this.#use(NO_BLOCK);
      this.#large.pop()!.memory.transfer(0);
    }
  }

  /** Call this when the socket no longer reads any bytes taken so far. Pending bytes are not affected. */
  recycle(): void {
    for (const { block } of this.#lent) this.#release(block, block.length);
    if (this.#lent.length > 0) this.#lent = [];
    if (this.byteLength > 0 || this.#block === NO_BLOCK) return;
    this.#release(this.#block, this.#end);
    this.#use(NO_BLOCK);
  }

  /**
   * Like `recycle`, while the socket may still read the end of the bytes taken so far. So a slow client holds little more
   * memory than it has yet to read.
   */
  recycleWritten(unwrittenBytes: number): void {
    if (unwrittenBytes === 0) return this.recycle();
    const lent = this.#lent;
    while (lent.length > 0 && lent[0]!.end <= this.#lentBytes - unwrittenBytes) {
      const { block } = lent.shift()!;
      this.#release(block, block.length);
    }
  }

  /** Like `takeSegments`, but the caller owns the result: its blocks are never reused. */
  detachSegments(): Buffer[] {
    const segments = this.takeSegments();
    this.#lent = [];
    this.#use(NO_BLOCK);
    return segments;
  }

  /** Like `detachSegments`, for a caller that copies them. Each is valid only until the next is requested. */
  drain(): Iterable<Buffer> {
    const large = this.#large;
    return freeing(this.detachSegments(), large);
  }

  #release(block: Buffer, usedBytes: number): void {
    if (block.length === LARGE_BLOCK_BYTES) return;
    poison(block, 0, usedBytes);
    this.#pool.release(block);
  }

  /**
   * Reserves `bytes` contiguous bytes, at most a block's size.
   *
   * @returns the block. Write from `end` on and then call `advanceTo`.
   */
  reserve(bytes: number): Buffer {
    if (this.#block.length - this.#end < bytes) this.#nextBlock();
    return this.#block;
  }

  /** The write position in the block that `reserve` returned. */
  protected get end(): number {
    return this.#end;
  }

  protected advanceTo(end: number): void {
    this.#end = end;
  }

  /** Like `raw`, but never retains `source`, which may be a small view of a large buffer. */
  copy(source: Uint8Array, start = 0, end = source.length): void {
    let from = start;
    while (from < end) {
      if (this.#end === this.#block.length) this.#nextBlock();
      const to = Math.min(end, from + this.#block.length - this.#end);
      this.#copyHere(source, from, to);
      from = to;
    }
  }

  /** Appends a payload. A large one is kept by reference and must never change again, unless it `isReused`. */
  raw(bytes: Uint8Array): void {
    if (bytes.length > BY_REFERENCE_BYTES && !isReused(bytes))
      this.#addSegment(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
    else this.copy(bytes);
  }

  /** Moves all pending bytes of another buffer to this one. It copies all but payloads that are larger than any block. */
  append(other: ReplyBuffer): void {
    for (const segment of other.byteLength > LARGE_BLOCK_BYTES ? other.drain() : other.takeSegments())
      if (segment.length > LARGE_BLOCK_BYTES) this.raw(segment);
      else this.copy(segment);
    other.recycle();
  }

  #copyHere(source: Uint8Array, from: number, to: number): void {
    const block = this.#block;
    const at = this.#end;
    const size = to - from;
    const whole = size === source.length;
    if (size <= (whole ? LOOP_WHOLE_BYTES : LOOP_PART_BYTES)) {
      for (let i = 0; i < size; i++) block[at + i] = source[from + i]!;
    } else {
      block.set(whole ? source : source.subarray(from, to), at);
    }
    this.#end = at + size;
  }

  #addSegment(segment: Buffer): void {
    this.#seal();
    this.#segments.push(segment);
    this.#segmentsBytes += segment.length;
  }

  /** Ends the current segment. The next one starts after it in the same block. */
  #seal(): void {
    if (this.#start === this.#end) return;
    this.#segments.push(this.#block.subarray(this.#start, this.#end));
    this.#segmentsBytes += this.#end - this.#start;
    this.#start = this.#end;
  }

  #nextBlock(): void {
    this.#seal();
    if (this.#block !== NO_BLOCK) this.#full.push({ block: this.#block, end: this.#segmentsBytes });
    if (this.#segmentsBytes < LONG_REPLY_BYTES) return this.#use(this.#pool.acquire());
    const block = Buffer.allocUnsafeSlow(LARGE_BLOCK_BYTES);
    this.#large.push({ memory: block.buffer, offset: this.#segmentsBytes });
    this.#use(block);
  }

  #use(block: Buffer): void {
    this.#block = block;
    this.#memory = undefined;
    this.#start = 0;
    this.#end = 0;
  }
}

/** Frees each block but the last, once the segments before the next one have been used. */
function* freeing(segments: readonly Buffer[], blocks: readonly LargeBlock[]): Generator<Buffer, void> {
  let [offset, next] = [0, 1];
  for (const segment of segments) {
    yield segment;
    offset += segment.length;
    for (; next < blocks.length && blocks[next]!.offset <= offset; next++) blocks[next - 1]!.memory.transfer(0);
  }
}
