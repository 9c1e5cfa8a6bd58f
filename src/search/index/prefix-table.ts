/** Finds the values whose prefixes a key has, with one lookup for each distinct length of a prefix. */
export class PrefixTable<T> {
  readonly #byLength = new Map<number, Map<string, Set<T>>>();

  add(prefix: string, value: T): void {
    const byPrefix = this.#byLength.getOrInsertComputed(prefix.length, () => new Map<string, Set<T>>());
    byPrefix.getOrInsertComputed(prefix, () => new Set()).add(value);
  }

  delete(prefix: string, value: T): void {
    const byPrefix = this.#byLength.get(prefix.length);
    const values = byPrefix?.get(prefix);
    values?.delete(value);
    if (values?.size === 0) byPrefix!.delete(prefix);
    if (byPrefix?.size === 0) this.#byLength.delete(prefix.length);
  }

  /** Visits a value once for each of its prefixes that the key has. */
  visit(key: string, each: (value: T) => void): void {
    for (const [length, byPrefix] of this.#byLength) byPrefix.get(key.slice(0, length))?.forEach(each);
  }
}
