import type { Dataset } from '../../../types/dataset/dataset.ts';
import { Stream } from '../../../types/streams/stream.ts';
import { millisecondsOf, sequenceOf } from '../../../types/streams/stream-id.ts';
import { FEEDS_KEY } from './definitions.ts';
import { commit, nextId } from './feed-stream.ts';

/** Consecutive chunks of an outbox. */
export interface Delivery {
  /** The number of the first one. An outbox numbers its chunks from 1. */
  readonly first: number;
  readonly chunks: readonly Buffer[];
}

interface Chunk {
  readonly number: number;
  /** The shard's map and the Unix time when it was added. */
  readonly mapVersion: number;
  readonly addedMs: number;
  readonly events: Buffer;
}

/** A delivery ends with the chunk that reaches either limit. */
const DELIVERY_BYTES = 2 << 20;
const DELIVERY_CHUNKS = 8_000;

/**
 * The events of one feed that a shard has yet to deliver to the shard with the feed's stream. It is a stream in the
 * internal dataset, with one entry for each chunk:
 *
 *     ID       the version of the map · the chunk's number
 *     parts    the Unix time, as text · the events
 */
export class Outbox {
  readonly #internal: Dataset;
  readonly #key: Buffer;

  constructor(internal: Dataset, feedId: string) {
    this.#internal = internal;
    this.#key = Buffer.from(`${FEEDS_KEY}:outbox:${feedId}`);
  }

  /** Above `maxBytes` the oldest chunks are dropped. The `Inbox` notices the gap. */
  add(events: Buffer, mapVersion: number, maxBytes: number): void {
    const map = this.#internal.collections.open(this.#key, 'stream');
    const stream = new Stream(map);
    const time = Buffer.from(String(this.#internal.shared.nowMs));
    stream.append(nextId(stream.state.lastId, mapVersion), [time, events]);
    while (map.contentBytes > maxBytes && stream.length > 1) stream.trim(0, 1);
    commit(this.#internal);
  }

  get bytes(): number {
    return this.#internal.valueSizeOf(this.#key)?.bytes ?? 0;
  }

  get oldest(): Chunk | undefined {
    return chunkAt(this.#open(), 0);
  }

  /** The oldest chunks; undefined if there are none. */
  nextDelivery(): Delivery | undefined {
    const stream = this.#open();
    const chunks: Chunk[] = [];
    for (let bytes = 0; bytes < DELIVERY_BYTES && chunks.length < DELIVERY_CHUNKS;) {
      const chunk = chunkAt(stream, chunks.length);
      if (chunk === undefined) break;
      chunks.push(chunk);
      bytes += chunk.events.length;
    }
    return chunks[0] && { first: chunks[0].number, chunks: chunks.map(({ events }) => events) };
  }

  removeBefore(number: number): void {
    const count = number - (this.oldest?.number ?? number);
    if (count <= 0) return;
    this.#open().trim(0, count);
    commit(this.#internal);
  }

  delete(): void {
    this.#internal.remove(this.#key);
  }

  #open(): Stream {
    return new Stream(this.#internal.collections.open(this.#key, 'stream'));
  }
}

function chunkAt(stream: Stream, position: number): Chunk | undefined {
  let chunk: Chunk | undefined;
  stream.visit(position, 1, ({ id, parts }) => {
    const copies: Buffer[] = [];
    parts.visit(part => copies.push(Buffer.from(part)));
    chunk = {
      number: Number(sequenceOf(id)),
      mapVersion: Number(millisecondsOf(id)),
      addedMs: Number(copies[0]),
      events: copies[1]!,
    };
  });
  return chunk;
}
