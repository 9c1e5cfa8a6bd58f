/**
 * Long-lived bytes need their own allocation. A view retains its whole backing buffer, and most short Buffers are views
 * of 64 KiB: a socket read, or the pool that `Buffer.from` allocates from.
 */

/** Bytes are kept by reference if their backing buffer exceeds their length by at most this fraction. */
const MAX_WASTE = 0.25;

const reused = new WeakSet<ArrayBufferLike>();

/** Declares that the memory will be overwritten, so that `adopt` and `stable` copy views of it. The slab's pages are. */
export function markReused(memory: ArrayBufferLike): void {
  reused.add(memory);
}

export function isReused(bytes: Uint8Array): boolean {
  return reused.has(bytes.buffer);
}

const modified = new WeakSet<ArrayBufferLike>();

/** Declares that the memory holds a value which its owner will modify in place, so that a store does not move it. */
export function markModified(memory: ArrayBufferLike): void {
  modified.add(memory);
}

export function isModified(bytes: Uint8Array): boolean {
  return modified.has(bytes.buffer);
}

/** Stored bytes in a form that survives changes of the store: a copy, unless they are immutable. */
export function stable(bytes: Buffer): Buffer {
  return isReused(bytes) ? Buffer.from(bytes) : bytes;
}

/**
 * Returns the same bytes, or a copy if they are a small part of a larger buffer. The caller transfers ownership: the
 * bytes must never change again, unless their memory is marked as reused.
 */
export function adopt(bytes: Uint8Array): Buffer {
  if (bytes.buffer.byteLength - bytes.length > MAX_WASTE * bytes.length || isReused(bytes)) return ownCopy(bytes);
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** A copy that shares its memory with nothing else. */
export function ownCopy(bytes: Uint8Array): Buffer<ArrayBuffer> {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Frees memory by detaching its buffer. The garbage collector would wait until about 64 MiB accumulate. */
export function free({ buffer }: Uint8Array<ArrayBuffer>): void {
  buffer.transfer(0);
}

/** At a thread's first `free`, V8 discards all optimized code that uses buffers. Call this before there is any. */
export function expectFrees(): void {
  free(new Uint8Array(1));
}

export const NO_BYTES: Buffer = Buffer.alloc(0);

/** The class that `subarray` instantiates. Unlike `Buffer` itself, it takes the arguments of a typed array. */
const View = Reflect.get(Buffer, Symbol.species) as new (memory: ArrayBufferLike, at: number, length: number) => Buffer;

/** `Buffer.from(memory, byteOffset, length)`, in about half the time of that or of `subarray`. */
export function bufferView(memory: ArrayBufferLike, byteOffset: number, length: number): Buffer {
  return new View(memory, byteOffset, length);
}

/** The text's UTF-8 bytes as a latin1 string. */
export function toUtf8(text: string): string {
  return Buffer.from(text).toString('latin1');
}

/** The same bytes as a Buffer, without a copy. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
