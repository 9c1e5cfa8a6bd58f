const MAX_SHOWN_BYTES = 60;

/** The beginning of a name, for a message. */
export function quoted(name: Buffer): string {
  return JSON.stringify(name.toString('utf8', 0, MAX_SHOWN_BYTES));
}

interface Omission {
  count: number;
  readonly example: string;
}

/** Counts the data that cannot be loaded into a cluster, and keeps an example of each kind. */
export class Omissions {
  /** By description. */
  readonly #omissions = new Map<string, Omission>();

  /** @param what in the plural, such as `lists and streams`. */
  add(what: string, example: Buffer): void {
    const omission = this.#omissions.get(what);
    if (omission !== undefined) omission.count++;
    else this.#omissions.set(what, { count: 1, example: quoted(example) });
  }

  /** One line per kind. */
  lines(verb: 'imported' | 'exported' | 'restored'): readonly string[] {
    return [...this.#omissions].map(
      ([what, { count, example }]) => `not ${verb}: ${count} ${what}, such as ${example}`,
    );
  }
}
