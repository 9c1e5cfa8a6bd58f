import { bufferView } from './own-bytes.ts';

/**
 * Cuts buffers out of shared blocks, because allocating and collecting an `ArrayBuffer` costs as much as twenty views.
 * A buffer keeps its whole block in memory, so an arena suits buffers that die at about the same time.
 */
export class ByteArena {
  #block = new ArrayBuffer(0);
  #used = 0;

  /**
   * @param blockBytes the size of a new block, if one is needed. At most a quarter of it stays unused.
   * @returns uninitialized memory.
   */
  allocate(bytes: number, blockBytes: number): Buffer {
    if (bytes > blockBytes / 4) return Buffer.allocUnsafeSlow(bytes);
    if (this.#used + bytes > this.#block.byteLength) {
      this.#block = Buffer.allocUnsafeSlow(blockBytes).buffer;
      this.#used = 0;
    }
    this.#used += bytes;
    return bufferView(this.#block, this.#used - bytes, bytes);
  }
}
