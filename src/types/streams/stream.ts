import { keepShape } from '../../lib/keep-shape.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { DEFAULT_IDEMPOTENCY, type Idempotency } from '../../protocol/rdb/streams.ts';
import type { SortedMap } from '../collections/interfaces.ts';
import { PackedSortedMap } from '../collections/packed/packed-sorted-map.ts';
import { UNLIMITED_MEMORY } from '../dataset/command-memory.ts';
import { BYTES, type Codec, CompactList, type Sequence } from '../dataset/compact-list.ts';
import { ConsumerGroup } from './consumer-group.ts';
import { Producers } from './producers.ts';
import { FIRST_ID, LAST_ID, type StreamId } from './stream-id.ts';
import { ENTRIES, GROUPS, groupKey, idIn, incrementId, keysWith, keyWithId, STATE_KEY } from './stream-keys.ts';
import { EntryParts, entryBytes, groupBytes, type StreamState, stateBytes, stateIn } from './stream-values.ts';

/** Redis's `stream-node-max-entries`: an approximate trim removes whole nodes of this size. */
export const NODE_ENTRIES = 100;
/** Redis's `stream-node-max-bytes`. */
const NODE_BYTES = 4_096;
/** An entry's key takes this much more here than its ID and flags in Redis. */
const EXTRA_ENTRY_BYTES = 8;

/** What a reply takes for an entry's ID and framing, and for the framing of each field and value. */
export const ID_REPLY_BYTES = 64;
const PART_REPLY_BYTES = 6;

/** An entry during a visit. Its parts are valid until any key changes. */
export interface Entry {
  readonly id: StreamId;
  /** Alternating fields and values. */
  readonly parts: EntryParts;
}

const NEW: StreamState = {
  lastId: FIRST_ID,
  maxDeletedId: FIRST_ID,
  entriesAdded: 0n,
  lastGroup: 0,
  idempotency: undefined,
};

/**
 * A stream stored in a sorted map (`stream-keys.ts`). A missing key has an empty map; any change creates the stream.
 */
export class Stream {
  readonly #map: SortedMap;
  /** Decoded when it is first needed. */
  #state: StreamState | undefined;

  constructor(map: SortedMap) {
    this.#map = map;
  }

  get exists(): boolean {
    return this.#map.size > 0;
  }

  get state(): StreamState {
    if (this.#state === undefined) {
      const saved = this.#map.get(STATE_KEY);
      this.#state = saved === undefined ? NEW : stateIn(saved);
    }
    return this.#state;
  }

  change(state: Partial<StreamState>): void {
    this.#store({ ...this.state, ...state });
  }

  #store(state: StreamState): void {
    this.#state = state;
    this.#map.set(STATE_KEY, stateBytes(state));
  }

  // Entries

  get length(): number {
    return this.#map.size - this.#firstEntry();
  }

  #firstEntry(): number {
    return this.#map.countBefore(ENTRIES);
  }

  /** The ID of the entry at a position; undefined if there is none. */
  idAt(position: number): StreamId | undefined {
    let id: StreamId | undefined;
    this.#map.visit(this.#firstEntry() + position, 1, key => {
      id = idIn(key, ENTRIES);
    });
    return id;
  }

  get lastEntryId(): StreamId | undefined {
    const { length } = this;
    return length === 0 ? undefined : this.idAt(length - 1);
  }

  has(id: StreamId): boolean {
    return this.#map.get(keyWithId(ENTRIES, id)) !== undefined;
  }

  /** About the size of an entry in a reply, even if it has been deleted. */
  replyBytesOf(id: StreamId): number {
    const value = this.#map.get(keyWithId(ENTRIES, id));
    if (value === undefined) return ID_REPLY_BYTES;
    return ID_REPLY_BYTES + value.length + PART_REPLY_BYTES * (new EntryParts(value).count() ?? 0);
  }

  /** An upper bound on the sum of `replyBytesOf` for this many different IDs. */
  maxReplyBytes(count: number): number {
    return ID_REPLY_BYTES * count + (1 + PART_REPLY_BYTES) * this.#map.contentBytes;
  }

  countBefore(id: StreamId): number {
    return this.#map.countBefore(keyWithId(ENTRIES, id)) - this.#firstEntry();
  }

  /** Counts the entries with this ID or a lower one. */
  countUpTo(id: StreamId): number {
    return id === LAST_ID ? this.length : this.countBefore(id + 1n);
  }

  /** Counts the entries with a higher ID. */
  countAfter(id: StreamId): number {
    return id >= this.state.lastId ? 0 : this.length - this.countUpTo(id);
  }

  /** Appends an entry, whose ID must exceed the last one. @param parts alternating fields and values. */
  append(id: StreamId, parts: readonly Uint8Array[]): void {
    this.#map.set(keyWithId(ENTRIES, id), entryBytes(parts), true);
    this.#countAppended(id, 1n);
  }

  /** Like `append`, for one or more entries with consecutive IDs. */
  appendAll(firstId: StreamId, entries: readonly (readonly Uint8Array[])[]): void {
    let key = keyWithId(ENTRIES, firstId);
    for (let i = 0; i < entries.length; i++) {
      if (i > 0 && !incrementId(key)) key = keyWithId(ENTRIES, firstId + BigInt(i));
      this.#map.set(key, entryBytes(entries[i]!), true);
    }
    this.#countAppended(firstId + BigInt(entries.length - 1), BigInt(entries.length));
  }

  #countAppended(lastId: StreamId, count: bigint): void {
    const { maxDeletedId, entriesAdded, lastGroup, idempotency } = this.state;
    this.#store({ lastId, maxDeletedId, entriesAdded: entriesAdded + count, lastGroup, idempotency });
  }

  /** Stores other parts under the ID of an entry, which may have been removed. It does not count as added. */
  replace(id: StreamId, parts: readonly Uint8Array[]): void {
    this.#map.set(keyWithId(ENTRIES, id), entryBytes(parts));
  }

  /** @returns whether there was such an entry. */
  delete(id: StreamId): boolean {
    if (!this.#map.delete(keyWithId(ENTRIES, id))) return false;
    if (id > this.state.maxDeletedId) this.change({ maxDeletedId: id });
    return true;
  }

  /** Removes entries by position. Unlike `delete`, this leaves `maxDeletedId` unchanged. */
  trim(position: number, count: number): void {
    if (count > 0) this.#map.remove(this.#firstEntry() + position, count);
  }

  /** The entries per node: 100, or 10 or 1 if that many of average size would not fit into one of Redis's nodes. */
  get nodeEntries(): number {
    const averageBytes = this.#map.contentBytes / this.#map.size - EXTRA_ENTRY_BYTES;
    let entries = NODE_ENTRIES;
    while (entries > 1 && entries * averageBytes > NODE_BYTES) entries /= 10;
    return entries;
  }

  /**
   * How many of the first `excess` entries an approximate trim removes: whole nodes, or everything if `excess` covers
   * the stream. As in Redis, a new node starts after every `nodeEntries` added entries.
   */
  wholeNodes(excess: number, nodeEntries: number): number {
    const { length } = this;
    if (excess >= length) return length;
    // The entries already removed from the first node. The counter may exceed 2^53.
    const before = Number((this.state.entriesAdded - BigInt(length)) % BigInt(nodeEntries));
    return Math.max(0, Math.floor((before + excess) / nodeEntries) * nodeEntries - before);
  }

  /** Visits entries starting at a position. `each` must not modify any key. */
  visit(position: number, count: number, each: (entry: Entry) => void): void {
    this.#map.visit(this.#firstEntry() + position, count, (key, value) =>
      each({ id: idIn(key, ENTRIES), parts: new EntryParts(value) }),
    );
  }

  // Idempotent producers

  get idempotency(): Idempotency {
    return this.state.idempotency ?? DEFAULT_IDEMPOTENCY;
  }

  /** Also switches the stream to the formats of Redis 8.8; see `StreamState`. */
  changeIdempotency(change: Partial<Idempotency>): void {
    this.change({ idempotency: { ...this.idempotency, ...change } });
  }

  /** @param nowMs Unix milliseconds. With 0, no message has expired. */
  producers(nowMs: number): Producers {
    return new Producers(this.#map, this.idempotency, nowMs);
  }

  // Consumer groups

  get groupCount(): number {
    return keysWith(this.#map, GROUPS).count;
  }

  group(name: Buffer): ConsumerGroup | undefined {
    return ConsumerGroup.open(this.#map, name);
  }

  /** The group must not exist yet. */
  createGroup(name: Buffer, lastDelivered: StreamId, entriesRead: bigint): void {
    const number = this.state.lastGroup + 1;
    this.change({ lastGroup: number });
    this.#map.set(groupKey(name), groupBytes({ number, lastConsumer: 0, lastDelivered, entriesRead }));
  }

  /** All groups, sorted by name. */
  groups(): Sequence<ConsumerGroup> {
    const map = this.#map;
    const codec: Codec<ConsumerGroup> = {
      write: (out, { name }) => out.bytes(name),
      read: input => ConsumerGroup.open(map, input.bytes())!,
    };
    const names = new CompactList(BYTES, UNLIMITED_MEMORY);
    const groups = new CompactList(codec, UNLIMITED_MEMORY);
    const { from, count } = keysWith(map, GROUPS);
    map.visit(from, count, key => names.push(Buffer.from(key.subarray(GROUPS.length))));
    for (const name of names) groups.push(ConsumerGroup.open(map, name)!);
    return groups;
  }

  /** Removes elements of groups or producers by their positions in the map. */
  removeElements(position: number, count: number): void {
    this.#map.remove(position, count);
  }
}

const specimen = new Stream(new PackedSortedMap(undefined));
specimen.createGroup(NO_BYTES, FIRST_ID, 0n);
keepShape([specimen, specimen.group(NO_BYTES), new EntryParts(NO_BYTES)]);
