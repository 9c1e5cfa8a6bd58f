import { adopt, ownCopy } from '../../lib/own-bytes.ts';
import type { Counter } from '../records/counter-crdt.ts';

/** The parts of a record that are outside the slab. A part is undefined if it is inline or absent. */
interface LargeEntry {
  readonly key: Buffer | undefined;
  readonly value: Buffer | undefined;
  readonly counter: Counter | undefined;
}

/** Estimated memory of a counter, and of each of its totals. */
const COUNTER_BYTES = 180;
const TOTAL_BYTES = 150;

/**
 * Holds counters, and keys and values too large for the slab. Each is an immutable Buffer, so replies and bus messages
 * can reference a value even after its record is removed.
 */
export class LargeTable {
  readonly #entries: (LargeEntry | undefined)[] = [];
  readonly #freeIndexes: number[] = [];
  #bytes = 0;
  /** Entries with a counter. Most stores have none, and skip the lookup on each write. */
  counterCount = 0;

  /** Bytes of memory that the entries keep alive. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Copies the key, and the value only if keeping it by reference would waste memory. @returns the entry's index. */
  add(key: Uint8Array | undefined, value: Uint8Array | undefined, counter: Counter | undefined): number {
    const entry = {
      key: key === undefined ? undefined : ownCopy(key),
      value: value === undefined ? undefined : adopt(value),
      counter: counter?.baseValue === undefined ? counter : { ...counter, baseValue: adopt(counter.baseValue) },
    };
    const index = this.#freeIndexes.pop() ?? this.#entries.length;
    this.#entries[index] = entry;
    this.#bytes += pinnedBytes(entry);
    if (counter !== undefined) this.counterCount++;
    return index;
  }

  keyAt(index: number): Buffer | undefined {
    return this.#entries[index]!.key;
  }

  valueAt(index: number): Buffer | undefined {
    return this.#entries[index]!.value;
  }

  counterAt(index: number): Counter | undefined {
    return this.#entries[index]!.counter;
  }

  remove(index: number): void {
    const entry = this.#entries[index]!;
    this.#bytes -= pinnedBytes(entry);
    if (entry.counter !== undefined) this.counterCount--;
    this.#entries[index] = undefined;
    this.#freeIndexes.push(index);
  }

  clear(): void {
    this.#entries.length = 0;
    this.#freeIndexes.length = 0;
    this.#bytes = 0;
    this.counterCount = 0;
  }
}

function pinnedBytes({ key, value, counter }: LargeEntry): number {
  return (key?.buffer.byteLength ?? 0) + (value?.buffer.byteLength ?? 0) + counterBytes(counter);
}

export function counterBytes(counter: Counter | undefined): number {
  if (counter === undefined) return 0;
  return COUNTER_BYTES + counter.totals.length * TOTAL_BYTES + (counter.baseValue?.buffer.byteLength ?? 0);
}
