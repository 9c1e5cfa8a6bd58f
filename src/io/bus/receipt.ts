import { u32At } from '../../lib/byte-reader.ts';
import { HEADER_BYTES, RECEIPT, writeHeader } from './frame.ts';

const COUNT_BYTES = 4;
const RECEIPT_BYTES = HEADER_BYTES + COUNT_BYTES;
const RECEIPT_HEADER = RECEIPT * 0x100_0000 + COUNT_BYTES;

/**
 * Encodes a receipt: an acknowledgement of the bytes that the acceptor has read since its last one. After the handshake
 * the acceptor sends nothing else, and only a few per second. Unlike a TCP ACK, a receipt proves that a running process
 * read the bytes. Without receipts a link into a partition looks healthy until the kernel's buffer fills, or for 15
 * minutes.
 */
export function encodeReceipt(bytes: number): Buffer {
  const frame = Buffer.alloc(RECEIPT_BYTES);
  writeHeader(frame, 0, RECEIPT, COUNT_BYTES);
  frame.writeUInt32BE(bytes, HEADER_BYTES);
  return frame;
}

/** The largest count that fits in one receipt. */
export const MAX_RECEIPT_BYTES = 0xffff_ffff;

/** Parses receipts, regardless of chunk boundaries. */
export class ReceiptReader {
  readonly #frame = Buffer.alloc(RECEIPT_BYTES);
  #filled = 0;

  /** @returns the total bytes acknowledged by the receipts in `chunk`, or undefined if the input is not a receipt. */
  push(chunk: Buffer): number | undefined {
    let confirmed = 0;
    let at = 0;
    while (at < chunk.length) {
      const taken = chunk.copy(this.#frame, this.#filled, at);
      at += taken;
      this.#filled += taken;
      if (this.#filled < RECEIPT_BYTES) break;
      if (u32At(this.#frame, 0) !== RECEIPT_HEADER) return undefined;
      confirmed += u32At(this.#frame, HEADER_BYTES);
      this.#filled = 0;
    }
    return confirmed;
  }
}
