import { Reservations } from '../../lib/working-memory.ts';
import { SMALL_REQUEST_BYTES } from '../../protocol/resp/request-cost.ts';

/** The working memory of a connection's queued commands or watched keys. */
export class HeldArguments extends Reservations {
  /** A small total always fits. @returns false, and releases everything, if that much is not free. */
  tryGrow(heapBytes: number, externalBytes: number): boolean {
    const [heap, external] = [this.heap.bytes + heapBytes, this.external.bytes + externalBytes];
    if (heap + external < SMALL_REQUEST_BYTES) {
      this.heap.resize(heap);
      this.external.resize(external);
      return true;
    }
    if (this.heap.tryGrow(heapBytes) && this.external.tryGrow(externalBytes)) return true;
    this.release();
    return false;
  }
}
