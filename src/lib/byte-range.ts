/** The bytes `[start, end)` of a buffer. Hot paths pass ranges, because creating a view costs as much as a key lookup. */
export interface ByteRange {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/** Up to these lengths a loop is faster than a native copy of a whole buffer, and of a part. */
const SHORT_WHOLE = 24;
const SHORT_PART = 48;

export function rangeOf(bytes: Buffer): ByteRange {
  return { bytes, start: 0, end: bytes.length };
}

export function viewOf({ bytes, start, end }: ByteRange): Buffer {
  return bytes.subarray(start, end);
}

/** Like `a.equals(b)`, which calls into the runtime even if the lengths or the last bytes differ. */
export function areEqual(a: Buffer, b: Buffer): boolean {
  const { length } = a;
  return a === b || (length === b.length && (length === 0 || (a[length - 1] === b[length - 1] && a.equals(b))));
}

/** If the two ranges overlap, `at` must not be after `start`. */
export function copyBytes(from: Uint8Array, start: number, to: Uint8Array, at: number, length: number): void {
  if (length > SHORT_WHOLE && length === from.length) to.set(from, at);
  else if (length > SHORT_PART) Buffer.prototype.copy.call(from, to, at, start, start + length);
  else for (let i = 0; i < length; i++) to[at + i] = from[start + i]!;
}

/** A copy of `bytes[start, end)` in Node's pool. Unlike `Buffer.from`, it needs no view of them. */
export function copyOfRange(bytes: Uint8Array, start: number, end: number): Buffer {
  const copy = Buffer.allocUnsafe(end - start);
  copyBytes(bytes, start, copy, 0, end - start);
  return copy;
}
