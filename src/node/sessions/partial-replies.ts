import { Reservation, type WorkingMemory } from '../../lib/working-memory.ts';
import { REPLY_COPIES } from '../../protocol/resp/reply-writer.ts';
import { SMALL_REQUEST_BYTES } from '../../protocol/resp/request-cost.ts';

/** The working memory of a connection's replies that are collected over many steps, as those of `MGET` and `KEYS` are. */
export class PartialReplies {
  /** Undefined once the connection is closed: its commands may never finish. */
  #held: Reservation | undefined;

  constructor(memory: WorkingMemory) {
    this.#held = new Reservation(memory, 'external');
  }

  /** As `KeyspaceAccess.resizeReply`. */
  resize(fromBytes: number, toBytes: number): boolean {
    const growth = costOf(toBytes) - costOf(fromBytes);
    return this.#held?.tryGrow(growth) ?? growth <= 0;
  }

  close(): void {
    this.#held?.release();
    this.#held = undefined;
  }
}

function costOf(replyBytes: number): number {
  return replyBytes < SMALL_REQUEST_BYTES ? 0 : REPLY_COPIES * replyBytes;
}
