import { ByteWriter } from '../../../lib/byte-writer.ts';
import { Fifo } from '../../../lib/fifo.ts';
import { ownCopy } from '../../../lib/own-bytes.ts';
import type { Frame } from './frames.ts';

const BLOCK_BYTES = 64 << 10;

/** Frames whose order does not matter. Short ones are joined into blocks, so that the heap has no object for each. */
export class FrameQueue {
  byteLength = 0;
  readonly #closed = new Fifo<Frame>();
  #open: ByteWriter | undefined;

  put(frame: Frame): void {
    const length = lengthOf(frame);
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
    this.byteLength -= lengthOf(frames);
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

function lengthOf(frame: Frame): number {
  return frame.reduce((sum, { length }) => sum + length, 0);
}
