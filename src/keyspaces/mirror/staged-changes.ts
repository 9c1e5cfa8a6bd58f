import { keyName } from '../../lib/key-name.ts';
import { type Change, fillsMessage } from './messages.ts';

/** A node that lags by more than this stops writing, and does a full resync if that is safe. */
const MAX_BYTES = 64 << 20;

/** The changes of a delta, buffered until its last part arrives. */
export class StagedChanges {
  readonly #first: Change[] = [];
  /**
   * The changes beyond the limit, by key. A delta lasts as long as its sender keeps writing faster than it can send, so
   * only the latest version of each key is kept.
   */
  readonly #excess = new Map<string, Change>();
  #receivedBytes = 0;

  get exceedsLimit(): boolean {
    return this.#receivedBytes > MAX_BYTES;
  }

  get all(): readonly Change[] {
    return this.#excess.size === 0 ? this.#first : [...this.#first, ...this.#excess.values()];
  }

  /** @param bytes the size of the part that contains the changes. */
  add(changes: readonly Change[], bytes: number): void {
    if (this.exceedsLimit) for (const change of changes) this.#excess.set(keyName(change.key), detach(change));
    else for (const change of changes) this.#first.push(change);
    this.#receivedBytes += bytes;
  }
}

/** Copies the views of a message, so that one change does not keep a whole part in memory. */
function detach({ key, record }: Change): Change {
  const { value } = record;
  const isView = value !== undefined && !fillsMessage(value);
  return { key: Buffer.from(key), record: isView ? { ...record, value: Buffer.from(value) } : record };
}
