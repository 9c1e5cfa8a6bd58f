import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import type { SortedMap } from '../collections/interfaces.ts';
import { UNLIMITED_MEMORY } from '../dataset/command-memory.ts';
import { type Codec, CompactList, type Sequence } from '../dataset/compact-list.ts';
import { idAt, type StreamId } from './stream-id.ts';
import {
  consumerKey,
  consumerNameKey,
  consumerNamesOf,
  consumersOf,
  endOf,
  groupKey,
  idIn,
  keysWith,
  keyWithId,
  type Positions,
  pendingOf,
  pendingOfConsumer,
  pendingOfConsumers,
} from './stream-keys.ts';
import {
  type ConsumerState,
  consumerBytes,
  consumerIn,
  type GroupState,
  groupBytes,
  groupIn,
  type Pending,
  pendingBytes,
  pendingIn,
  RELEASED,
} from './stream-values.ts';

export interface Consumer extends ConsumerState {
  readonly name: Buffer;
}

export const CONSUMERS: Codec<Consumer> = {
  write(out, consumer) {
    out.bytes(consumer.name);
    out.bytes(consumerBytes(consumer));
  },
  read: input => ({ name: input.bytes(), ...consumerIn(input.bytes()) }),
};

/** A consumer group of a stream, in the stream's sorted map (`stream-keys.ts`). */
export class ConsumerGroup {
  readonly name: Buffer;
  readonly #map: SortedMap;
  readonly #key: Buffer;
  readonly #number: number;
  #state: GroupState;

  private constructor(map: SortedMap, name: Buffer, key: Buffer, state: GroupState) {
    this.name = name;
    this.#map = map;
    this.#key = key;
    this.#state = state;
    this.#number = state.number;
  }

  /** @returns undefined if the stream has no such group. */
  static open(map: SortedMap, name: Buffer): ConsumerGroup | undefined {
    const key = groupKey(name);
    const saved = map.get(key);
    return saved && new ConsumerGroup(map, name, key, groupIn(saved));
  }

  get state(): GroupState {
    return this.#state;
  }

  change({
    lastConsumer = this.#state.lastConsumer,
    lastDelivered = this.#state.lastDelivered,
    entriesRead = this.#state.entriesRead,
    lastSequence = this.#state.lastSequence,
  }: Partial<Omit<GroupState, 'number'>>): void {
    this.#state = { number: this.#number, lastConsumer, lastDelivered, entriesRead, lastSequence };
    this.#map.set(this.#key, groupBytes(this.#state));
  }

  // Consumers

  get consumerCount(): number {
    return keysWith(this.#map, consumersOf(this.#number)).count;
  }

  consumer(name: Buffer): Consumer | undefined {
    const saved = this.#map.get(consumerKey(this.#number, name));
    if (saved === undefined) return undefined;
    const { number, seenMs, activeMs } = consumerIn(saved);
    return { name, number, seenMs, activeMs };
  }

  /** All consumers, sorted by name. */
  consumers(): Sequence<Consumer> {
    const found = new CompactList(CONSUMERS, UNLIMITED_MEMORY);
    const prefix = consumersOf(this.#number);
    const { from, count } = keysWith(this.#map, prefix);
    this.#map.visit(from, count, (key, value) =>
      found.push({ name: Buffer.from(key.subarray(prefix.length)), ...consumerIn(value) }),
    );
    return found;
  }

  nameOf(consumer: number): Buffer {
    return this.#map.get(consumerNameKey(this.#number, consumer)) ?? NO_BYTES;
  }

  /** Stores a consumer's times, creating the consumer if needed. @param known the result of `consumer`. */
  touch(name: Buffer, { seenMs, activeMs }: Omit<ConsumerState, 'number'>, known = this.consumer(name)): Consumer {
    const consumer = { name, number: known?.number ?? this.#state.lastConsumer + 1, seenMs, activeMs };
    if (known === undefined) {
      this.change({ lastConsumer: consumer.number });
      this.#map.set(consumerNameKey(this.#number, consumer.number), name);
    }
    this.#map.set(consumerKey(this.#number, name), consumerBytes(consumer));
    return consumer;
  }

  /** Removes a consumer that has no pending entries. */
  removeConsumer({ name, number }: Consumer): void {
    this.#map.delete(consumerKey(this.#number, name));
    this.#map.delete(consumerNameKey(this.#number, number));
  }

  // Pending entries

  /** The size of the pending entries list (PEL) of one consumer, or of the group. */
  pendingCount(consumer?: Consumer): number {
    return keysWith(this.#map, this.#pendingOf(consumer)).count;
  }

  pending(id: StreamId): Pending | undefined {
    const saved = this.#map.get(keyWithId(pendingOf(this.#number), id));
    return saved && pendingIn(saved);
  }

  /**
   * The pending entry for an ID from `pendingIds`. In log version 2, a script aborted inside a command could leave an
   * ID only in a consumer's PEL. It counts as undelivered, and its next delivery repairs the group.
   */
  listed(id: StreamId, consumer: Consumer | undefined): Pending {
    return this.pending(id) ?? { consumer: consumer!.number, deliveredMs: 0, deliveries: 0n };
  }

  /** Assigns the entry to a consumer, or releases it. */
  setPending(id: StreamId, pending: Pending): void {
    const { consumer } = pending;
    const before = this.pending(id);
    if (before?.consumer !== consumer) {
      if (before !== undefined) this.#disown(id, before);
      if (consumer !== RELEASED) this.#map.set(keyWithId(pendingOfConsumer(this.#number, consumer), id), NO_BYTES);
    }
    if (before !== undefined) this.unindex(before);
    this.#map.set(
      keyWithId(pendingOf(this.#number), id),
      pendingBytes(this.isIndexed ? this.#index(id, pending) : pending),
    );
  }

  #disown(id: StreamId, { consumer }: Pending): void {
    if (consumer !== RELEASED) this.#map.delete(keyWithId(pendingOfConsumer(this.#number, consumer), id));
  }

  /** Removes the entry from the PEL. @returns whether it was pending. */
  acknowledge(id: StreamId): boolean {
    const pending = this.pending(id);
    if (pending === undefined) return false;
    this.#map.delete(keyWithId(pendingOf(this.#number), id));
    this.#disown(id, pending);
    this.unindex(pending);
    return true;
  }

  /** Counts the pending entries with lower IDs, of one consumer or of the group. */
  pendingBefore(id: StreamId, consumer?: Consumer): number {
    const prefix = this.#pendingOf(consumer);
    return this.#map.countBefore(keyWithId(prefix, id)) - this.#map.countBefore(prefix);
  }

  /** Pending IDs starting at a position, of one consumer or of the group. */
  pendingIds(position: number, count: number, consumer?: Consumer): readonly StreamId[] {
    const prefix = this.#pendingOf(consumer);
    const all = keysWith(this.#map, prefix);
    const ids: StreamId[] = [];
    const left = Math.max(0, Math.min(count, all.count - position));
    this.#map.visit(all.from + position, left, key => ids.push(idIn(key, prefix)));
    return ids;
  }

  #pendingOf(consumer: Consumer | undefined): Buffer {
    return consumer === undefined ? pendingOf(this.#number) : pendingOfConsumer(this.#number, consumer.number);
  }

  /** The number of pending entries that no consumer owns. */
  get releasedCount(): number {
    const owned = endOf(this.#map, pendingOfConsumers(this.#number)) - endOf(this.#map, this.#indexPrefix);
    return this.pendingCount() - owned;
  }

  // The index by delivery time. It costs every delivery two more writes, so only groups that use `CLAIM` or `XNACK` have it.

  get isIndexed(): boolean {
    return this.#state.lastSequence !== undefined;
  }

  /** Builds the index unless it exists. */
  *buildIndex(): Steps<void> {
    if (this.isIndexed) return;
    this.change({ lastSequence: 0n });
    for (let position = 0, count = this.pendingCount(); position < count; position++) {
      const id = this.pendingIds(position, 1)[0]!;
      this.setPending(id, this.pending(id)!);
      yield;
    }
  }

  /** Counts the indexed entries that were released, or last delivered at this Unix time or earlier. */
  countDeliveredBy(atMs: number): number {
    if (atMs < 0) return 0;
    const prefix = this.#indexPrefix;
    return this.#map.countBefore(keyWithId(prefix, rankOf(atMs + 1, 0n))) - this.#map.countBefore(prefix);
  }

  /** The ID at a position of the index. Released entries come first, then the others from the longest idle. */
  indexedId(position: number): StreamId {
    let id: StreamId | undefined;
    this.#map.visit(this.#map.countBefore(this.#indexPrefix) + position, 1, (_, value) => {
      id = idIn(value, NO_BYTES);
    });
    return id!;
  }

  /** Removes an entry from the index, if it is there. It stays pending. */
  unindex(pending: Pending): void {
    if (pending.sequence !== undefined) this.#map.delete(this.#indexKey(pending));
  }

  #index(id: StreamId, pending: Pending): Pending {
    const indexed = { ...pending, sequence: this.#state.lastSequence! + 1n };
    this.change({ lastSequence: indexed.sequence });
    this.#map.set(this.#indexKey(indexed), keyWithId(NO_BYTES, id));
    return indexed;
  }

  #indexKey({ consumer, deliveredMs, sequence }: Pending): Buffer {
    return keyWithId(this.#indexPrefix, rankOf(consumer === RELEASED ? -1 : deliveredMs, sequence!));
  }

  get #indexPrefix(): Buffer {
    return pendingOfConsumer(this.#number, RELEASED);
  }

  // Deletion

  /** Deletes the group's own element. `remains` then yields its consumers and PEL for cleanup. */
  remove(): void {
    this.#map.delete(this.#key);
  }

  /** The next range of map positions that belongs to this deleted group; undefined when none is left. */
  get remains(): Positions | undefined {
    const prefixes = [consumersOf, consumerNamesOf, pendingOf, pendingOfConsumers].map(of => of(this.#number));
    return prefixes.map(prefix => keysWith(this.#map, prefix)).find(({ count }) => count > 0);
  }
}

/** The sort key of the index by delivery time. @param deliveredMs at least −1. */
function rankOf(deliveredMs: number, sequence: bigint): bigint {
  return idAt(deliveredMs + 1, sequence);
}
