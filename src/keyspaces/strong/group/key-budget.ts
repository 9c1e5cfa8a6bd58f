import { MAX_REQUEST_BYTES } from './group.ts';

/** Raft refuses an entry that is too large, and the leader would propose the same one for ever. */
const MAX_KEY_BYTES_PER_ENTRY = MAX_REQUEST_BYTES / 4;

/** Limits the keys that the leader names in one log entry of its own, however long they are. */
export class KeyBudget {
  #bytes = 0;

  /** @returns false if the key must wait for a later entry. */
  take(key: Buffer): boolean {
    if (this.#bytes >= MAX_KEY_BYTES_PER_ENTRY) return false;
    this.#bytes += key.length;
    return true;
  }
}
