import { type Change, type Contents, Model } from '../stores.ts';

/** What a store has been given, and what it has acknowledged. */
export class History {
  /** With all changes, as in a node's memory. */
  latest = new Model();
  acknowledged = new Model();
  /** Each group is within one batch. */
  #unacknowledged: (readonly Change[])[] = [];

  get isSettled(): boolean {
    return this.#unacknowledged.length === 0;
  }

  /** The groups so far, for `acknowledge`. */
  get last(): readonly Change[] | undefined {
    return this.#unacknowledged.at(-1);
  }

  add(group: readonly Change[]): void {
    this.latest.apply(group);
    this.#unacknowledged.push(group);
  }

  acknowledge(last: readonly Change[] | undefined): void {
    const count = last === undefined ? 0 : this.#unacknowledged.indexOf(last) + 1;
    this.acknowledged.apply(this.#unacknowledged.splice(0, count).flat());
  }

  /** @returns how the contents differ from all that a crash may leave; undefined if they do not. */
  differenceAfterCrash(contents: Contents): string | undefined {
    const model = new Model(this.acknowledged);
    const difference = differenceOf(contents, model);
    if (difference === undefined) return undefined;
    for (const group of this.#unacknowledged) {
      model.apply(group);
      if (differenceOf(contents, model) === undefined) return undefined;
    }
    return difference;
  }

  /** Continues from what a new process has read. */
  restart(contents: Contents): void {
    this.latest = new Model(contents.map(([key, value]) => [key, value ?? '']));
    this.acknowledged = new Model(this.latest);
    this.#unacknowledged = [];
  }
}

export function differenceOf(contents: Contents, model: Model): string | undefined {
  const show = (value: string | undefined): string => value?.slice(0, 20) ?? 'nothing';
  for (const [i, [key, value]] of contents.entries()) {
    if (i > 0 && contents[i - 1]![0] >= key) return `${key} is out of order`;
    if (value === undefined) return `${key} is damaged`;
    if (value !== model.get(key)) return `${key} has ${show(value)} instead of ${show(model.get(key))}`;
  }
  if (contents.length === model.size) return undefined;
  const found = new Map(contents);
  return `${model.keys().find(key => !found.has(key))} is missing`;
}
