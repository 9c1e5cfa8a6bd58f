import type { GatherWriter } from '../../../lib/gather-writer.ts';

/*
 *     snapshot  frames, each prefixed with its length u32: the header, then frames of slots and pages in any order
 *     header    from log version 2 on: 1 − log version f64 · time offset f64 · digest u32 · libraries u32, each as
 *               `writeLibrary`; from log version 3 on: the datasets, as `writePlacements`; always: version f64 ·
 *               time f64 · the scripts, each as `writeScript`
 *     slot      slot u16 · last removal f64, then each key: key · type u8 (from log version 2 on) · version f64 ·
 *               expiry f64 · value
 *     pages     0xffff u16, then each page of a large collection: its number u32 · content
 *     dataset   0xfffe u16 · the dataset to which the following frames belong, as `writePosition`; at first 0
 */

/** Pseudo slots that mark the other kinds of frames. */
export const PAGES = 0xffff;
export const DATASET = 0xfffe;

/** A frame in parts, some of which are large values by reference. Empty if there is nothing to send. */
export type Frame = readonly Uint8Array[];

/** Takes the writer's content, and prefixes it with its length. */
export function framed(out: GatherWriter): Frame {
  const length = Buffer.allocUnsafe(4);
  length.writeUInt32BE(out.totalLength);
  return [length, ...out.takeParts()];
}

const LENGTH_BYTES = 4;

/** Splits the chunks of a snapshot into its frames. A frame that spans chunks is copied as it arrives, and only once. */
export class FrameAssembler {
  readonly #length = Buffer.alloc(LENGTH_BYTES);
  /** What is being filled: the length prefix, or a frame. */
  #target: Buffer = this.#length;
  #filled = 0;

  /** Yields the frames that the chunk completes, without their lengths. They are views of it, or own their memory. */
  *add({ buffer, byteOffset, length }: Uint8Array): Generator<Buffer> {
    const chunk = Buffer.from(buffer, byteOffset, length);
    for (let at = 0; at < length;) {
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
