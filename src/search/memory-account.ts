import { type MemoryKind, Reservations } from '../lib/working-memory.ts';
import { CommandError } from '../protocol/resp/command-error.ts';

/** Queries leave this share of the working memory to other requests. */
const SPARED_SHARE = 1 / 4;

/** Up to this much of each kind is counted but never refused, so that large work does not make small queries fail. */
const SMALL_BYTES = 64 << 10;

export class QueryMemoryError extends CommandError {
  readonly bytes: number;

  constructor(bytes: number) {
    super(`OOM not enough working memory for a query of ${bytes} bytes or more: match or load less`);
    this.bytes = bytes;
  }
}

/** The working memory of one query or cursor. Its owner must `release` it. */
export class MemoryAccount extends Reservations {
  get heapBytes(): number {
    return this.heap.bytes;
  }

  /** @param bytes negative to give memory back. @throws CommandError if they are not free. */
  hold(bytes: number, kind: MemoryKind = 'heap'): void {
    const reservation = kind === 'heap' ? this.heap : this.external;
    if (bytes > 0 && reservation.bytes + bytes > SMALL_BYTES) this.requireFree(bytes, kind);
    reservation.resize(reservation.bytes + bytes);
  }

  /** @throws CommandError unless queries may take this many more bytes. */
  requireFree(bytes: number, kind: MemoryKind): void {
    const available = this.memory.freeBytesOf(kind) - SPARED_SHARE * this.memory.limitOf(kind);
    if (bytes > available) throw new QueryMemoryError(this.totalBytes + bytes);
  }
}
