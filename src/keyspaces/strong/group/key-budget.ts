const MAX_KEY_BYTES_PER_ENTRY = 4 << 20;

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
