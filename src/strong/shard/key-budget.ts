const MAX_KEY_BYTES_PER_ENTRY = 4 << 20;

/** Limits the keys that the leader names in one log entry of its own, however long they are. */
export class KeyBudget {
  #leftBytes: number;

  constructor(bytes = MAX_KEY_BYTES_PER_ENTRY) {
    this.#leftBytes = bytes;
  }

  /** @returns false if the key must wait for a later entry. */
  take(key: Buffer): boolean {
    if (this.#leftBytes <= 0) return false;
    this.#leftBytes -= key.length;
    return true;
  }
}
