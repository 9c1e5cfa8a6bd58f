/** Is told which keys of a store have changed, within the call that changes them. */
export interface KeyWatcher {
  /**
   * The key has another value or expiry, or none. It is valid only until the call returns.
   *
   * @param writerId the client whose command has changed it, if the keyspace can tell; 0 for one that does not care.
   */
  changed(slot: number, key: Uint8Array, writerId?: number): void;
  /** Any key may have changed. */
  changedAll(): void;
}
