import { listpackElements } from './packed-collections.ts';
import { RdbFormatError, UnsupportedError } from './rdb-error.ts';
import type { RdbInput } from './rdb-input.ts';

/**
 * The parts of a stream, in this order: its entries; its state; then each group, followed by its consumers, each
 * followed by its pending entries. An ID is one integer: 64 bits of milliseconds, then 64 bits of sequence number.
 */
export type StreamPart =
  | StreamEntry
  | StreamState
  | { readonly kind: 'group'; readonly name: Buffer; readonly lastId: bigint; readonly entriesRead: bigint }
  | { readonly kind: 'consumer'; readonly name: Buffer; readonly seenMs: number; readonly activeMs?: number }
  | PendingEntry;

export interface StreamEntry {
  readonly kind: 'entry';
  readonly id: bigint;
  /** Alternating field names and values. */
  readonly pairs: readonly Buffer[];
}

export interface StreamState {
  readonly kind: 'state';
  /** The number of entries. */
  readonly length: bigint;
  readonly lastId: bigint;
  readonly maxDeletedId: bigint;
  /** The number of entries ever added. */
  readonly entriesAdded: bigint;
}

export interface PendingEntry {
  readonly kind: 'pending';
  readonly id: bigint;
  readonly deliveredMs: number;
  readonly deliveries: bigint;
}

/** The type bytes of a stream since Redis 5.0, 7.0 and 7.2. */
const SINCE_5_0 = 15;
const SINCE_7_0 = 19;
const SINCE_7_2 = 21;
/** These add the state of idempotent producers, and entries released by `XNACK`. */
const SINCE_8_6 = 26;
const SINCE_8_8 = 27;

const DELETED = 1n;
export const SAME_FIELDS = 2n;
const ID_BYTES = 16;
/** A group's `entriesRead` when it is unknown. */
const UNKNOWN = -1n;

export function isStream(encoding: number): boolean {
  return encoding === SINCE_5_0 || encoding === SINCE_7_0 || encoding === SINCE_7_2;
}

export function isStreamOfRedis8(encoding: number): boolean {
  return encoding === SINCE_8_6 || encoding === SINCE_8_8;
}

/** Describes the streams that can be read, but not recreated. */
export const REDIS_8_STREAMS = 'streams that use IDMP or XNACK';

/** Skips what follows the groups since Redis 8.6. @returns whether the stream has idempotent producers. */
export function skipProducers(input: RdbInput): boolean {
  // The limits on their age and number come first, and two statistics last.
  input.uint64();
  input.uint64();
  const producers = input.length();
  for (let i = 0; i < producers; i++) {
    input.string();
    // Each message has the producer's ID for it, and that of its entry.
    for (let left = input.length(); left > 0; left--) {
      input.string();
      readId(input);
    }
  }
  input.uint64();
  input.uint64();
  return producers > 0;
}

/** All parts of a fully buffered stream. @throws RdbFormatError */
export function* streamParts(input: RdbInput, encoding: number): Generator<StreamPart> {
  for (let left = input.length(); left > 0; left--) yield* readStreamNode(input);
  yield readStreamState(input, encoding);
  for (let left = input.length(); left > 0; left--) {
    const parts = readStreamGroup(input, encoding);
    if (parts === undefined) throw new UnsupportedError(`${REDIS_8_STREAMS} are not supported`);
    yield* parts;
  }
  if (isStreamOfRedis8(encoding) && skipProducers(input))
    throw new UnsupportedError(`${REDIS_8_STREAMS} are not supported`);
  if (input.remaining > 0) throw new RdbFormatError('there is more than one value');
}

/** Reads the entries of one listpack node. */
export function readStreamNode(input: RdbInput): Iterable<StreamEntry> {
  const key = input.string();
  if (key.length !== ID_BYTES) throw new RdbFormatError(`the ID of an entry cannot have ${key.length} bytes`);
  return entriesOf(idIn(key), listpackElements(input.string()));
}

/**
 * The entries of a node. Their IDs are deltas from the node's ID. The master fields come first; most entries share them
 * and store only values.
 */
function* entriesOf(nodeId: bigint, elements: Iterator<Buffer, unknown>): Generator<StreamEntry> {
  const next = (): Buffer => {
    const element = elements.next();
    if (element.done) throw new RdbFormatError('a stream entry is incomplete');
    return element.value;
  };
  const integer = (): bigint => {
    const text = next().toString('latin1', 0, 22);
    if (/^-?\d{1,20}$/.test(text)) return BigInt(text);
    throw new RdbFormatError('a stream entry has text instead of a number');
  };
  const take = (count: bigint | number): Buffer[] => {
    const taken: Buffer[] = [];
    for (let i = 0; i < count; i++) taken.push(next());
    return taken;
  };
  const count = integer() + integer();
  const fields = take(integer());
  integer();
  for (let i = 0; i < count; i++) {
    const flags = integer();
    const id = idOf((nodeId >> 64n) + integer(), nodeId + integer());
    const hasSameFields = (flags & SAME_FIELDS) !== 0n;
    const pairs = hasSameFields
      ? take(fields.length).flatMap((value, at) => [fields[at]!, value])
      : take(2n * integer());
    integer();
    if ((flags & DELETED) === 0n) yield { kind: 'entry', id, pairs };
  }
  if (!elements.next().done) throw new RdbFormatError('a stream node has trailing data');
}

/** Reads the metadata after the entries. */
export function readStreamState(input: RdbInput, encoding: number): StreamState {
  const length = input.uint64();
  const lastId = readId(input);
  if (encoding === SINCE_5_0) return { kind: 'state', length, lastId, maxDeletedId: 0n, entriesAdded: length };
  // The first ID, which is redundant with the entries.
  readId(input);
  return { kind: 'state', length, lastId, maxDeletedId: readId(input), entriesAdded: input.uint64() };
}

/** Reads a consumer group with its consumers and pending entries. @returns undefined if `XNACK` has released any. */
export function readStreamGroup(input: RdbInput, encoding: number): readonly StreamPart[] | undefined {
  const name = input.string();
  const lastId = readId(input);
  const entriesRead = encoding === SINCE_5_0 ? UNKNOWN : BigInt.asIntN(64, input.uint64());
  const parts: StreamPart[] = [{ kind: 'group', name, lastId, entriesRead }];
  const pending = new Map<bigint, PendingEntry>();
  for (let left = input.length(); left > 0; left--) {
    const id = idIn(input.raw(ID_BYTES));
    pending.set(id, { kind: 'pending', id, deliveredMs: readMs(input), deliveries: input.uint64() });
  }
  for (let left = input.length(); left > 0; left--) {
    const consumer = { kind: 'consumer', name: input.string(), seenMs: readMs(input) } as const;
    parts.push(encoding >= SINCE_7_2 ? { ...consumer, activeMs: readActiveMs(input) } : consumer);
    for (let count = input.length(); count > 0; count--) {
      const entry = pending.get(idIn(input.raw(ID_BYTES)));
      if (entry === undefined) throw new RdbFormatError('a consumer has a pending entry that its group lacks');
      parts.push(entry);
    }
  }
  const released = encoding === SINCE_8_8 ? input.length() : 0;
  input.raw(released * ID_BYTES);
  return released === 0 ? parts : undefined;
}

function readId(input: RdbInput): bigint {
  return idOf(input.uint64(), input.uint64());
}

function idIn(key: Buffer): bigint {
  return idOf(key.readBigUInt64BE(), key.readBigUInt64BE(8));
}

function idOf(milliseconds: bigint, sequence: bigint): bigint {
  return (BigInt.asUintN(64, milliseconds) << 64n) | BigInt.asUintN(64, sequence);
}

/** Unix milliseconds. */
function readMs(input: RdbInput): number {
  const ms = Number(input.raw(8).readBigInt64LE());
  if (ms >= 0 && Number.isSafeInteger(ms)) return ms;
  throw new RdbFormatError(`a stream cannot have the time ${ms}`);
}

/** Unix milliseconds, or −1 for a consumer that never got an entry. An impossible time counts as that. */
function readActiveMs(input: RdbInput): number {
  const ms = Number(input.raw(8).readBigInt64LE());
  return ms >= 0 && Number.isSafeInteger(ms) ? ms : -1;
}
