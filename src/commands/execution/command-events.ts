import type { KeyEvent } from '../../types/dataset/key-events.ts';

export interface DueEvent {
  readonly db: number;
  readonly key: Buffer;
  readonly event: KeyEvent;
}

/** Whether a key exists before and after a command. */
interface Change {
  readonly existed: boolean;
  readonly exists: boolean;
}

/** These commands delete the old value first, so the key is always new. */
const REPLACING: ReadonlySet<KeyEvent | undefined> = new Set(['restore', 'copy_to']);

/**
 * The keyspace notifications of the current command, in the order in which Redis publishes them. Most are derived from
 * the command's changes:
 *
 * | change | events |
 * | --- | --- |
 * | a key has a new value | the command's own (`Description.event`), after `new` if the key is new |
 * | a collection has lost its last element | the command's own, then `del` |
 * | a key was deleted | `del` |
 */
export class CommandEvents {
  readonly #selectedDb: () => number;
  readonly #publish: (due: DueEvent) => void;
  /** Defers publishing, for a read that may have to run again through the log. */
  isDeferred = false;
  #due: DueEvent[] = [];
  #own: KeyEvent | undefined;
  /** For `keymiss`: how many lookups of each read-only key are still expected. By the key in latin1. */
  readonly #unread = new Map<string, number>();

  constructor(publish: (due: DueEvent) => void, selectedDb = () => 0) {
    this.#selectedDb = selectedDb;
    this.#publish = publish;
  }

  /**
   * @param own the event for each key that the command changes.
   * @param read the keys that it only reads, if `keymiss` events are enabled.
   */
  begin(own: KeyEvent | undefined, read: readonly Buffer[]): void {
    this.#own = own;
    this.#unread.clear();
    for (const key of read) {
      const name = key.toString('latin1');
      this.#unread.set(name, (this.#unread.get(name) ?? 0) + 1);
    }
  }

  /** A lookup found no value. */
  missed(key: Buffer): void {
    if (this.#unread.size === 0) return;
    const name = key.toString('latin1');
    const left = this.#unread.get(name) ?? 0;
    if (left === 0) return;
    this.#unread.set(name, left - 1);
    this.add(key, 'keymiss');
  }

  add(key: Buffer, event = this.#own): void {
    if (event !== undefined) this.#due.push({ db: this.#selectedDb(), key, event });
  }

  /** Adds an event that precedes the command's other ones. */
  addFirst(key: Buffer, event: KeyEvent): void {
    this.#due.unshift({ db: this.#selectedDb(), key, event });
  }

  /** Adds the events for a value that replaces the key's old one. */
  addValue(key: Buffer, { existed, exists }: Change): void {
    if (exists && this.#isNew(existed)) this.add(key, 'new');
    if (exists) this.add(key);
    else if (existed) this.add(key, 'del');
  }

  /** Adds the events for a modified collection, around any that the command has added for the key itself. */
  addCollection(key: Buffer, { existed, exists }: Change): void {
    if (!existed && !exists) return;
    const db = this.#selectedDb();
    const isOfKey = (due: DueEvent): boolean => due.db === db && due.key.equals(key);
    if (!this.#due.some(isOfKey)) this.add(key);
    const first = this.#due.findIndex(isOfKey);
    const end = first < 0 ? this.#due.length : this.#due.findLastIndex(isOfKey) + 1;
    if (exists && this.#isNew(existed)) this.#due.splice(first < 0 ? end : first, 0, { db, key, event: 'new' });
    if (!exists) this.#due.splice(end, 0, { db, key, event: 'del' });
  }

  #isNew(existed: boolean): boolean {
    return !existed || REPLACING.has(this.#own);
  }

  publish(): void {
    if (this.#due.length === 0 || this.isDeferred) return;
    for (const due of this.#due) this.#publish(due);
    this.#due = [];
  }

  drop(): void {
    this.#due = [];
  }
}
