const LENGTH_BYTES = 4;

/** Cuts the chunks of a snapshot into its frames. A frame that spans chunks is copied as it arrives, and only once. */
export class FrameAssembler {
  readonly #length = Buffer.alloc(LENGTH_BYTES);
  /** What is being filled: the length prefix, or a frame. */
  #target: Buffer = this.#length;
  #filled = 0;

  /** Yields the frames that the chunk completes, without their lengths. They are views of it, or own their memory. */
  *add({ buffer, byteOffset, length }: Uint8Array): Generator<Buffer> {
    const chunk = Buffer.from(buffer, byteOffset, length);
    for (let at = 0; at < length; ) {
      const copied = chunk.copy(this.#target, this.#filled, at);
      at += copied;
      this.#filled += copied;
      if (this.#filled < this.#target.length) return;
      const complete = this.#target;
      this.#target = this.#length;
      this.#filled = 0;
      if (complete !== this.#length) {
        yield complete;
        continue;
      }
      const end = at + complete.readUInt32BE();
      if (end > length) this.#target = Buffer.allocUnsafe(end - at);
      else {
        yield chunk.subarray(at, end);
        at = end;
      }
    }
  }
}
