import { entryBytes } from '../../raft/entry.ts';
import type { Message } from '../../raft/messages.ts';

/** Bounds the pause in which a batch is applied: this is about 2,000 short writes. */
const MAX_BYTES = 256 << 10;
/** For this many ticks after a stale read, further ones are expected. */
const READER_TICKS = 200;

/**
 * Lets a follower collect committed entries while further ones keep arriving, and apply them together. The state
 * machine's code and data then stay in the CPU's caches, and its state is saved once. The log is stored and acknowledged
 * as usual.
 *
 * A batch ends with the next heartbeat or tick. An idle follower learns of a commit no sooner.
 */
export class ApplyBatching {
  /** The entries that have arrived in the open batch; 0 if there is none. */
  #bytes = 0;
  #readerTicks = 0;

  get isCollecting(): boolean {
    return this.#bytes > 0 && this.#readerTicks === 0;
  }

  received(message: Message): void {
    const entries = message.type === 'append' ? message.entries : [];
    for (const entry of entries) this.#bytes += entryBytes(entry);
    if (entries.length === 0 || this.#bytes > MAX_BYTES) this.#bytes = 0;
  }

  /** A client reads whatever has been applied. */
  readStale(): void {
    this.#readerTicks = READER_TICKS;
  }

  tick(): void {
    this.#bytes = 0;
    if (this.#readerTicks > 0) this.#readerTicks--;
  }
}
