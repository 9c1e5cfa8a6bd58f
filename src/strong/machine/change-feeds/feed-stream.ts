import { type ByteReader, readerOf } from '../../../lib/byte-reader.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { Steps } from '../../../lib/steps.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { NEVER } from '../../../storage/records/record.ts';
import type { OpenStream } from '../../../types/collections/open-stream.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import type { SharedState } from '../../../types/dataset/shared-state.ts';
import { NODE_ENTRIES, Stream } from '../../../types/streams/stream.ts';
import { FIRST_ID, idAt, LAST_ID, type StreamId, sequenceOf } from '../../../types/streams/stream-id.ts';
import { bytesOfKey } from '../shards/slot-keys.ts';
import { FeedEvent, RESCAN, readEvent } from './events.ts';
import { MIN_LENGTH, markGaps, trimWithMarker } from './gap-markers.ts';

/** The entries that one step appends or copies. Each step changes the key's version, so this is part of the log version. */
const ENTRIES_PER_STEP = 500;
const TRIMMED_PER_STEP = 10_000;

/** Streams stop growing once the keys exceed their memory limit by this share, unless they are small. */
const OVERSHOOT_SHARE = 1 / 16;
const SMALL_STREAM_BYTES = 256 << 10;

/**
 * The ID after `lastId`, with a time of at least `ms`. Unlike that of `XADD`, its sequence number does not start again
 * with each millisecond, so a reader can tell whether it has missed an entry.
 */
export function nextId(lastId: StreamId, ms: number): StreamId {
  const next = lastId + 1n;
  const atTime = idAt(Math.floor(ms), sequenceOf(next));
  return atTime > next ? atTime : next;
}

/** Commands such as `EXPIRE` cause events even while memory is full. */
function mayGrow({ contentBytes }: OpenStream, shared: SharedState): boolean {
  const { limitBytes } = shared.context;
  return limitBytes === 0 || contentBytes < SMALL_STREAM_BYTES || shared.bytes < (1 + OVERSHOOT_SHARE) * limitBytes;
}

/** A full stream is trimmed by this many more entries than necessary, so that most appends need no trim. */
function slackOf(maxLength: number): number {
  return Math.min(NODE_ENTRIES, Math.floor(maxLength / 100));
}

/** Stores the open collections, without the TTL that the current request gives to new keys. */
export function commit({ shared, collections }: Dataset): void {
  shared.withoutDefaultTtl(() => collections.commit());
}

/** `replaced` also stands for a stream that a client has created. */
export type ClientChange = 'edited' | 'replaced';

/** The stream of a feed, in the shard that serves its slot. It is an ordinary key, which clients may change or delete. */
export class FeedStream {
  readonly key: Buffer;
  readonly slot: number;
  readonly dataset: Dataset;
  /** The stream as it was before a flush, until `copyBack`. */
  #flushed: OpenStream | undefined;
  /** What clients have done to the stream since `repair`. Undefined between entries. */
  #change: ClientChange | undefined;

  constructor(dataset: Dataset, key: Buffer) {
    this.dataset = dataset;
    this.key = key;
    this.slot = slotOf(key);
  }

  get exists(): boolean {
    return this.isFlushed || this.isAt(this.key);
  }

  get length(): number {
    return this.isAt(this.key) ? this.dataset.sizeOf(this.key)!.size : 0;
  }

  get bytes(): number {
    return this.isAt(this.key) ? bytesOfKey(this.dataset, this.key) : 0;
  }

  get isFlushed(): boolean {
    return this.#flushed !== undefined;
  }

  isAt(key: Buffer): boolean {
    return key.equals(this.key) && this.dataset.find(key)?.type === 'stream';
  }

  get marksGaps(): boolean {
    return this.dataset.context.logVersion >= SINCE.feedGaps;
  }

  /** The lowest length that a trim leaves. */
  get minLength(): number {
    return this.marksGaps ? MIN_LENGTH : 1;
  }

  get needsRepair(): boolean {
    return this.#change !== undefined;
  }

  changed(change: ClientChange): void {
    if (this.#change !== 'replaced') this.#change = change;
  }

  /** Tells readers of the events that clients have removed. @returns whether the stream also needs a `rescan` at its end. */
  *repair(): Steps<boolean> {
    if (this.isFlushed) yield* this.copyBack();
    const change = this.#change;
    this.#change = undefined;
    if (!this.isAt(this.key)) return false;
    markGaps(new Stream(this.dataset.collections.open(this.key, 'stream')));
    this.#commit();
    return change === 'replaced';
  }

  /** The feed's own changes need no repair. */
  #commit(): void {
    const change = this.#change;
    commit(this.dataset);
    this.#change = change;
  }

  /** Call this before the dataset is cleared. Its pages must stay readable. */
  preserve(): void {
    if (this.isAt(this.key)) this.#flushed ??= this.dataset.collections.open(this.key, 'stream');
  }

  /** Drops the events if a client has stored another type under the key, or has used up the IDs. */
  *append(events: Buffer, maxLength: number): Steps<void> {
    const { dataset, key } = this;
    if (this.isFlushed) yield* this.copyBack();
    const found = dataset.find(key);
    if (found !== undefined && found.type !== 'stream') return;
    const isUnannounced = found === undefined && events[0] !== FeedEvent.rescan;
    // A stream that a client has created may have the keyspace's default TTL.
    if (found !== undefined && found.expiryAtMs !== NEVER) dataset.expireAt(key, NEVER);
    const input = readerOf(isUnannounced ? Buffer.concat([RESCAN, events]) : events);
    while (this.#appendSome(input, maxLength)) yield;
  }

  /** @returns whether there is more to append or to trim. */
  #appendSome(input: ByteReader, definedLength: number): boolean {
    const { collections, shared } = this.dataset;
    const map = collections.open(this.key, 'stream');
    const stream = new Stream(map);
    const { marksGaps } = this;
    const allowedLength = mayGrow(map, shared) ? definedLength : Math.min(definedLength, stream.length);
    const maxLength = Math.max(allowedLength, this.minLength);
    const entries: (readonly Buffer[])[] = [];
    while (input.remaining > 0 && entries.length < ENTRIES_PER_STEP) entries.push(readEvent(input));
    const { lastId } = stream.state;
    if (lastId > LAST_ID - BigInt(entries.length)) return false;
    // A reader may be at a higher number of this millisecond, in a stream that has just been deleted.
    const ms = marksGaps && lastId === FIRST_ID ? shared.nowMs + 1 : shared.nowMs;
    if (entries.length > 0) stream.appendAll(nextId(lastId, ms), entries);
    const excess = stream.length - maxLength;
    if (excess > 0) {
      const count = Math.min(excess + (maxLength === definedLength ? slackOf(maxLength) : 0), TRIMMED_PER_STEP);
      if (marksGaps) trimWithMarker(stream, count);
      else stream.trim(0, count);
    }
    this.#commit();
    return input.remaining > 0 || excess > TRIMMED_PER_STEP;
  }

  /**
   * If `isFlushed`, this must run before anything else uses the key. If the disks cannot take the copy, only the groups and
   * the last entries stay. Readers start again after a flush anyway.
   */
  *copyBack(): Steps<void> {
    const flushed = this.#flushed!;
    const fits = this.dataset.shared.quota.fits(flushed.collection.tree?.bytes ?? 0);
    this.#flushed = undefined;
    for (let position = 0; position < flushed.size; position += ENTRIES_PER_STEP) {
      const { collection } = this.dataset.collections.open(this.key, 'stream');
      collection.copyFrom(flushed.collection, position, Math.min(ENTRIES_PER_STEP, flushed.size - position));
      this.#commit();
      yield;
    }
    while (!fits && this.#appendSome(readerOf(NO_BYTES), this.minLength)) yield;
  }
}
