/** Whether a key must exist, must not exist, or may do either because its write got no reply. */
export type Expectation = 'present' | 'absent' | 'unknown';

/** What a backup must contain. Keys that were first written after it are not listed. */
export type Contents = ReadonlyMap<string, Expectation>;

/** The model of the data: every key is written once, so only a restore can take one away. */
export class Ledger {
  readonly #keys = new Map<string, Expectation>();

  get contents(): Contents {
    return new Map(this.#keys);
  }

  /** Call this before the write is sent. @returns the name of its key. */
  begin(prefix: string): string {
    const key = `${prefix}:${this.#keys.size}`;
    this.#keys.set(key, 'unknown');
    return key;
  }

  acknowledge(key: string): void {
    this.#keys.set(key, 'present');
  }

  /** Runs a save, which may or may not include the writes that overlap it. */
  async during(save: () => Promise<void>): Promise<Contents> {
    const before = this.contents;
    await save();
    return new Map(Array.from(this.#keys.keys(), key => [key, before.get(key) ?? 'unknown']));
  }

  /** No write may be in flight. */
  restore(backup: Contents): void {
    for (const key of this.#keys.keys()) this.#keys.set(key, backup.get(key) ?? 'absent');
  }
}
