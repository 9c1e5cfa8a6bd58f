import { bisect } from '../../lib/bisect.ts';
import { NumberList } from '../../lib/chunked-array.ts';
import { ZERO } from '../resp/ascii.ts';
import { readListpack } from './packed-collections.ts';
import { RdbFormatError, UnsupportedError } from './rdb-error.ts';
import { RdbInput } from './rdb-input.ts';

/**
 * The parts of a stream, in this order: its entries; its state; then each group, followed by its consumers, each
 * followed by its pending entries, and by its released entries; then its idempotent producers. An ID is one integer:
 * 64 bits of milliseconds, then 64 bits of sequence number.
 */
export type StreamPart =
  | StreamEntry
  | StreamState
  | {
      readonly kind: 'group';
      readonly name: Buffer;
      readonly lastId: bigint;
      readonly entriesRead: bigint;
      readonly hasReleased?: true;
    }
  | { readonly kind: 'consumer'; readonly name: Buffer; readonly seenMs: number; readonly activeMs?: number }
  | PendingEntry
  | { readonly kind: 'released'; readonly id: bigint; readonly deliveries: bigint }
  | ({ readonly kind: 'idempotency' } & Idempotency)
  | ({ readonly kind: 'message' } & ProducedMessage);

/** How a stream detects duplicates from idempotent producers, and what it has counted. */
export interface Idempotency {
  readonly durationSeconds: number;
  /** The limit on messages per producer. */
  readonly maxSize: number;
  readonly added: bigint;
  readonly duplicates: bigint;
}

export const DEFAULT_IDEMPOTENCY: Idempotency = { durationSeconds: 100, maxSize: 100, added: 0n, duplicates: 0n };
export const MAX_IDEMPOTENCY = { durationSeconds: 86_400, maxSize: 10_000 } as const;

/** A message of an idempotent producer. Redis calls the two names `pid` and `iid`. */
export interface ProducedMessage {
  readonly producer: Buffer;
  readonly message: Buffer;
  /** The entry that the message has added. */
  readonly id: bigint;
}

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
export const SINCE_8_8 = 27;
/** The first RDB version with that type. */
export const SINCE_8_8_VERSION = 14;

/** A sign and the digits of 64 bits. */
const MAX_INTEGER_BYTES = 21;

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

interface Producers {
  readonly idempotency: Idempotency;
  readonly count: number;
  readonly messages: readonly StreamPart[];
}

/** Reads what follows the groups since Redis 8.6. */
export function readProducers(input: RdbInput): Producers {
  const [durationSeconds, maxSize] = [Number(input.uint64()), Number(input.uint64())];
  const messages: StreamPart[] = [];
  const count = input.length();
  for (let i = 0; i < count; i++) {
    const producer = input.string();
    for (let left = input.length(); left > 0; left--)
      messages.push({ kind: 'message', producer, message: input.string(), id: readId(input) });
  }
  return {
    idempotency: { durationSeconds, maxSize, added: input.uint64(), duplicates: input.uint64() },
    count,
    messages,
  };
}

/** Empty for a stream that has never used idempotent producers. @throws RdbFormatError */
export function producerParts({ idempotency, messages }: Producers): readonly StreamPart[] {
  const limits = ['durationSeconds', 'maxSize'] as const;
  if (limits.some(limit => idempotency[limit] < 1 || idempotency[limit] > MAX_IDEMPOTENCY[limit]))
    throw new RdbFormatError("a stream's IDMP limits are out of range");
  const isDefault = limits.every(limit => idempotency[limit] === DEFAULT_IDEMPOTENCY[limit]);
  if (isDefault && idempotency.added === 0n && messages.length === 0) return [];
  return [{ kind: 'idempotency', ...idempotency }, ...messages];
}

const NEEDS_REDIS_88 = 'streams that use IDMP or XNACK are not supported';

/**
 * All parts of a fully buffered stream.
 *
 * @param isRedis88 if false, a stream with producers or released entries is refused, and integers may have any length.
 * @throws RdbFormatError
 */
export function* streamParts(input: RdbInput, encoding: number, isRedis88 = true): Generator<StreamPart> {
  const maxIntegerBytes = isRedis88 ? MAX_INTEGER_BYTES : Number.POSITIVE_INFINITY;
  for (let left = input.length(); left > 0; left--) yield* readStreamNode(input, maxIntegerBytes);
  yield readStreamState(input, encoding);
  for (let left = input.length(); left > 0; left--) {
    const parts = readStreamGroup(input, encoding);
    if (!isRedis88 && parts.hasReleased) throw new UnsupportedError(NEEDS_REDIS_88);
    yield* parts;
  }
  if (isStreamOfRedis8(encoding)) {
    const producers = readProducers(input);
    if (isRedis88) yield* producerParts(producers);
    else if (producers.count > 0) throw new UnsupportedError(NEEDS_REDIS_88);
  }
  if (input.remaining > 0) throw new RdbFormatError('there is more than one value');
}

/** Reads the entries of one listpack node. */
export function readStreamNode(input: RdbInput, maxIntegerBytes = MAX_INTEGER_BYTES): Iterable<StreamEntry> {
  const key = input.string();
  if (key.length !== ID_BYTES) throw new RdbFormatError(`the ID of an entry cannot have ${key.length} bytes`);
  return entriesOf(idIn(key), readListpack(input), maxIntegerBytes);
}

/**
 * The entries of a node. Their IDs are deltas from the node's ID. The master fields come first; most entries share them
 * and store only values.
 */
function* entriesOf(
  nodeId: bigint,
  elements: Iterator<Buffer, unknown>,
  maxIntegerBytes: number,
): Generator<StreamEntry> {
  const next = (): Buffer => {
    const element = elements.next();
    if (element.done) throw new RdbFormatError('a stream entry is incomplete');
    return element.value;
  };
  const integer = (): bigint => {
    const bytes = next();
    if (bytes.length === 1 && bytes[0]! >= ZERO && bytes[0]! <= ZERO + 9) return BigInt(bytes[0]! - ZERO);
    const text = bytes.toString('latin1', 0, maxIntegerBytes + 1);
    if (text.length <= maxIntegerBytes && /^-?\d+$/.test(text)) return BigInt(text);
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

/**
 * Reads and validates a consumer group with its consumers and pending entries. There may be millions of these, so the
 * result decodes them again each time that it is iterated.
 */
export function readStreamGroup(
  input: RdbInput,
  encoding: number,
): Iterable<StreamPart> & { readonly hasReleased: boolean } {
  const name = input.string();
  const lastId = readId(input);
  const entriesRead = encoding === SINCE_5_0 ? UNKNOWN : BigInt.asIntN(64, input.uint64());
  const pendingOf = indexPending(input);
  const start = input.at;
  let hasReleased = false;
  for (const { kind } of consumerParts(input, encoding, pendingOf)) hasReleased ||= kind === 'released';
  const consumers = input.since(start);
  return {
    hasReleased,
    *[Symbol.iterator]() {
      yield { kind: 'group', name, lastId, entriesRead, ...(hasReleased && { hasReleased }) };
      yield* consumerParts(new RdbInput(consumers, true), encoding, pendingOf);
    },
  };
}

type PendingLookup = (id: Buffer) => PendingEntry | undefined;

/** Reads the pending entries of a group, and keeps only their offsets. Of two with the same ID, the last one counts. */
function indexPending(input: RdbInput): PendingLookup {
  const [found, start] = [new NumberList(), input.at];
  for (let left = input.length(); left > 0; left--) {
    found.push(input.at - start);
    readPending(input);
  }
  const bytes = input.since(start);
  const entries = new RdbInput(bytes);
  const offsets = new Uint32Array(found.length).map((_, i) => found.at(i));
  const byId = (a: number, b: number): number => compareIds(bytes, a, bytes, b) || a - b;
  // Redis writes them in order.
  if (offsets.some((at, i) => i > 0 && byId(offsets[i - 1]!, at) > 0)) offsets.sort(byId);
  return id => {
    const at = offsets[bisect(offsets.length, i => compareIds(bytes, offsets[i]!, id, 0) > 0) - 1];
    if (at === undefined || compareIds(bytes, at, id, 0) !== 0) return undefined;
    entries.at = at;
    return readPending(entries);
  };
}

function compareIds(a: Buffer, aAt: number, b: Buffer, bAt: number): number {
  for (let i = 0; i < ID_BYTES; i++) if (a[aAt + i] !== b[bAt + i]) return a[aAt + i]! - b[bAt + i]!;
  return 0;
}

function readPending(input: RdbInput): PendingEntry {
  return { kind: 'pending', id: idIn(input.raw(ID_BYTES)), deliveredMs: readMs(input), deliveries: input.uint64() };
}

function* consumerParts(input: RdbInput, encoding: number, pendingOf: PendingLookup): Generator<StreamPart> {
  for (let left = input.length(); left > 0; left--) {
    const consumer = { kind: 'consumer', name: input.string(), seenMs: readMs(input) } as const;
    yield encoding >= SINCE_7_2 ? { ...consumer, activeMs: readActiveMs(input) } : consumer;
    for (let count = input.length(); count > 0; count--) {
      const entry = pendingOf(input.raw(ID_BYTES));
      if (entry === undefined) throw new RdbFormatError('a consumer has a pending entry that its group lacks');
      yield entry;
    }
  }
  for (let left = encoding === SINCE_8_8 ? input.length() : 0; left > 0; left--) {
    const id = input.raw(ID_BYTES);
    yield { kind: 'released', id: idIn(id), deliveries: pendingOf(id)?.deliveries ?? 0n };
  }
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
