import type { ByteReader } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { Stream } from '../../../types/streams/stream.ts';

/*
 * Until they reach their stream, events are kept in chunks, which can be concatenated:
 *
 *     event    code u8 · length varint · subject
 *
 * The subject is a key, the slots of a flush, or empty.
 */

export const FeedEvent = { write: 0, del: 1, expire: 2, expired: 3, evicted: 4, flush: 5, rescan: 6 } as const;
export type FeedEvent = (typeof FeedEvent)[keyof typeof FeedEvent];

/** A chunk that tells consumers that events before it may be missing. */
export const RESCAN = Buffer.of(FeedEvent.rescan, 0);

/** A chunk ends with the event that reaches this size. */
export const CHUNK_BYTES = 16 << 10;

const NAMES = Object.keys(FeedEvent).map(name => Buffer.from(name));
const EVENT = Buffer.from('event');
const KEY = Buffer.from('key');
const SLOTS = Buffer.from('slots');

/** The fields and values of a `rescan` in a stream. */
export const RESCAN_ENTRY: readonly Buffer[] = [EVENT, NAMES[FeedEvent.rescan]!];

/** @returns the fields and values of the event's stream entry. */
export function readEvent(input: ByteReader): readonly Buffer[] {
  const code = input.u8();
  const subject = input.raw(input.varint());
  if (code === FeedEvent.rescan) return RESCAN_ENTRY;
  return [EVENT, NAMES[code]!, subjectFieldOf(code), subject];
}

/** The event at a position of a stream; undefined if there is no entry, or one that no feed would write. */
export function eventAt(stream: Stream, position: number): FeedEvent | undefined {
  const parts: Buffer[] = [];
  stream.visit(position, 1, entry => {
    const count = entry.parts.count();
    if (count === 2 || count === 4) entry.parts.visit(part => parts.push(part));
  });
  const [field, name, subjectField] = parts;
  const code = field?.equals(EVENT) ? NAMES.findIndex(each => each.equals(name!)) : -1;
  const isOfFeed = code === FeedEvent.rescan ? !subjectField : subjectField?.equals(subjectFieldOf(code));
  return code >= 0 && isOfFeed ? (code as FeedEvent) : undefined;
}

function subjectFieldOf(code: number): Buffer {
  return code === FeedEvent.flush ? SLOTS : KEY;
}

/** Collects events in chunks. */
export class EventBuffer {
  readonly #open = new ByteWriter(256, true);
  #chunks: Buffer[] = [];
  #isIncomplete = false;

  get isEmpty(): boolean {
    return this.#open.length === 0 && this.#chunks.length === 0 && !this.#isIncomplete;
  }

  add(event: FeedEvent, subject: Uint8Array = NO_BYTES): void {
    this.#open.u8(event);
    this.#open.varint(subject.length);
    this.#open.raw(subject);
    if (this.#open.length >= CHUNK_BYTES) this.#endChunk();
  }

  /** Stands for any number of events that are not added. */
  omit(): void {
    this.#isIncomplete = true;
  }

  take(): readonly Buffer[] {
    if (this.#open.length > 0) this.#endChunk();
    const chunks = this.#isIncomplete ? [...this.#chunks, RESCAN] : this.#chunks;
    this.#chunks = [];
    this.#isIncomplete = false;
    return chunks;
  }

  #endChunk(): void {
    this.#chunks.push(Buffer.from(this.#open.view()));
    this.#open.reset();
  }
}
