import type { Idempotency, ProducedMessage, StreamEntry, StreamPart } from '../protocol/rdb/streams.ts';
import { type StreamId, textOfId } from '../types/streams/stream-id.ts';
import { parseStreamKey, type StreamKey } from '../types/streams/stream-keys.ts';
import {
  consumerIn,
  EntryParts,
  groupIn,
  pendingIn,
  RELEASED,
  type StreamState,
  stateIn,
} from '../types/streams/stream-values.ts';
import { type BackupCollection, BrokenCollectionError } from './backup/stored-collection.ts';
import type { Request } from './redis-client/resp-client.ts';

/** Builds a command for the given key. */
export type KeyRequest = (key: string | Uint8Array) => Request;

/** The commands that recreate a stream, as in a Redis AOF rewrite. All except `XADD` are idempotent. */

function addEntry(id: StreamId, parts: readonly Uint8Array[]): KeyRequest {
  return key => ['XADD', key, textOfId(id), ...parts];
}

/** A stream can exist without entries. */
const CREATE_EMPTY: KeyRequest = key => ['XADD', key, 'MAXLEN', '0', '0-1', 'x', ''];

/** The change in the stream's length that the command causes. */
export function entriesAddedBy(request: KeyRequest): number {
  const [name] = request('');
  if (name === 'XDEL' || name === 'XTRIM') return -1;
  return name === 'XADD' && request !== CREATE_EMPTY ? 1 : 0;
}

/** Restores the stream's metadata about deleted entries. */
function setState({ lastId, entriesAdded, maxDeletedId }: Omit<StreamState, 'lastGroup'>): KeyRequest[] {
  const counters = ['ENTRIESADDED', String(entriesAdded), 'MAXDELETEDID', textOfId(maxDeletedId)];
  // Redis 7.0 and Coterie 0.3.0 could rewind a stream below a deleted ID. Now that ID becomes the last one.
  return [key => ['XSETID', key, textOfId(lastId > maxDeletedId ? lastId : maxDeletedId), ...counters]];
}

export function createGroup(name: Uint8Array, lastDelivered: StreamId, entriesRead: bigint): KeyRequest {
  return key => ['XGROUP', 'CREATE', key, name, textOfId(lastDelivered), 'ENTRIESREAD', String(entriesRead)];
}

function createConsumer(group: Uint8Array, name: Uint8Array): KeyRequest {
  return key => ['XGROUP', 'CREATECONSUMER', key, group, name];
}

/** Has no effect if the entry was deleted. */
function claimPending(
  group: Uint8Array,
  consumer: Uint8Array,
  id: StreamId,
  { deliveredMs, deliveries }: { readonly deliveredMs: number; readonly deliveries: bigint },
): KeyRequest {
  const options = ['TIME', String(deliveredMs), 'RETRYCOUNT', String(deliveries), 'FORCE', 'JUSTID'];
  return key => ['XCLAIM', key, group, consumer, '0', textOfId(id), ...options];
}

function releasePending(group: Uint8Array, id: StreamId, deliveries: bigint): KeyRequest {
  return key => ['XNACK', key, group, 'FAIL', 'IDS', '1', textOfId(id), 'RETRYCOUNT', String(deliveries), 'FORCE'];
}

function setIdempotency({ durationSeconds, maxSize }: Idempotency): KeyRequest {
  return key => ['XCFGSET', key, 'IDMP-DURATION', String(durationSeconds), 'IDMP-MAXSIZE', String(maxSize)];
}

function recordMessage({ producer, message, id }: ProducedMessage): KeyRequest {
  return key => ['XIDMPRECORD', key, producer, message, textOfId(id)];
}

/** The commands that recreate a stream of an RDB file, with placeholders as in `streamRequests`. */
export class RdbStreamRequests {
  readonly #state: Omit<StreamState, 'lastGroup'>;
  readonly #groups: readonly StreamPart[];
  /** The IDs that groups and producers refer to, and that no entry has passed yet, descending. */
  readonly #pending: StreamId[];
  readonly #deleted: StreamId[] = [];
  #firstId: StreamId | undefined;
  #length = 0;

  /** @param groups the results of `readStreamGroup` and `producerParts`. */
  constructor(state: Omit<StreamState, 'lastGroup'>, groups: readonly StreamPart[]) {
    this.#state = state;
    this.#groups = groups;
    // No entry can be added above the last ID, to which `XSETID` may have rewound the stream.
    const ids = groups.flatMap(part => ('id' in part && part.id <= state.lastId ? part.id : []));
    this.#pending = [...new Set(ids)].sort((a, b) => (a < b ? 1 : -1));
  }

  /** Call this with all entries, in order. */
  *forEntries(entries: Iterable<StreamEntry>): Generator<KeyRequest> {
    for (const { id, pairs } of entries) {
      yield* this.#placeholdersBefore(id);
      yield addEntry(id, pairs);
      this.#firstId ??= id;
      this.#length++;
    }
  }

  *forRest(): Generator<KeyRequest> {
    const state = this.#state;
    yield* this.#placeholdersBefore(state.lastId + 1n);
    const added = BigInt(this.#length + this.#deleted.length);
    if (added === 0n) yield CREATE_EMPTY;
    // Redis 8 limits a new group's count of read entries to the stream's count, so the state comes first.
    yield* setState({ ...state, entriesAdded: added > state.entriesAdded ? added : state.entriesAdded });
    yield* groupRequests(this.#groups.filter(part => part.kind !== 'message' || part.id <= state.lastId));
    yield* removePlaceholders(this.#deleted, this.#length, this.#firstId);
    if (added > state.entriesAdded) yield* setState(state);
  }

  *#placeholdersBefore(end: StreamId): Generator<KeyRequest> {
    while (this.#pending.length > 0 && this.#pending.at(-1)! <= end) {
      const id = this.#pending.pop()!;
      if (id === end) return;
      this.#deleted.push(id);
      yield addEntry(id, PLACEHOLDER);
    }
  }
}

/** `XDEL` records the highest deleted ID, which `XSETID` cannot reset. So those before the first entry are trimmed. */
function* removePlaceholders(
  ids: readonly StreamId[],
  length: number,
  firstId: StreamId | undefined,
): Generator<KeyRequest> {
  for (const [i, id] of ids.entries()) {
    const left = String(length + ids.length - 1 - i);
    const isTrimmed = firstId === undefined || id < firstId;
    yield key => (isTrimmed ? ['XTRIM', key, 'MAXLEN', left] : ['XDEL', key, textOfId(id)]);
  }
}

function* groupRequests(parts: readonly StreamPart[]): Generator<KeyRequest> {
  let group = NO_NAME;
  let consumer = NO_NAME;
  for (const part of parts) {
    if (part.kind === 'group') {
      group = part.name;
      yield createGroup(group, part.lastId, part.entriesRead);
    } else if (part.kind === 'consumer') {
      consumer = part.name;
      yield createConsumer(group, consumer);
    } else if (part.kind === 'pending') yield claimPending(group, consumer, part.id, part);
    else if (part.kind === 'released') yield releasePending(group, part.id, part.deliveries);
    else if (part.kind === 'idempotency') yield setIdempotency(part);
    else if (part.kind === 'message') yield recordMessage(part);
  }
}

const NO_NAME: Buffer = Buffer.alloc(0);

/**
 * The commands that recreate a stream from a backup. `XCLAIM` needs the entries to exist, so a pending entry that was
 * deleted or trimmed gets a placeholder until it is claimed.
 *
 * @param onDamaged called for each entry that cannot be parsed. It is restored as if `XDEL` had removed it.
 * @throws BrokenCollectionError
 */
export function* streamRequests(stored: BackupCollection, onDamaged: (id: StreamId) => void): Generator<KeyRequest> {
  const deleted = deletedPendingIds(stored);
  let lastDamaged = 0n;
  const { length, firstId } = yield* entryRequests(stored, deleted, id => {
    lastDamaged = id;
    onDamaged(id);
  });
  let state: StreamState | undefined;
  const groups = new Map<number, Buffer>();
  const consumers = new Map<string, Buffer>();
  const releases: { readonly sequence: number; readonly request: KeyRequest }[] = [];
  for (const [name, value] of elementsOf(stored)) {
    const parsed = parseStreamKey(name);
    if (parsed?.kind === 'state') {
      state = stateIn(value);
      if (state.idempotency !== undefined) yield setIdempotency(state.idempotency);
    } else if (parsed?.kind === 'message') yield recordMessage(parsed);
    else if (parsed?.kind === 'group') {
      const { number, lastDelivered, entriesRead } = groupIn(value);
      groups.set(number, parsed.name);
      yield createGroup(parsed.name, lastDelivered, entriesRead);
    } else if (parsed?.kind === 'consumer') {
      consumers.set(`${parsed.group} ${consumerIn(value).number}`, parsed.name);
      yield createConsumer(known(groups.get(parsed.group)), parsed.name);
    } else if (parsed?.kind === 'pending') {
      const pending = pendingIn(value);
      const group = known(groups.get(parsed.group));
      if (pending.consumer === RELEASED)
        releases.push({
          sequence: Number(pending.sequence),
          request: releasePending(group, parsed.id, pending.deliveries),
        });
      else yield claimPending(group, known(consumers.get(`${parsed.group} ${pending.consumer}`)), parsed.id, pending);
    }
  }
  for (const { request } of releases.sort((a, b) => a.sequence - b.sequence)) yield request;
  if (state !== undefined && lastDamaged > state.maxDeletedId) state = { ...state, maxDeletedId: lastDamaged };
  yield* removePlaceholders(deleted, length, firstId);
  if (state !== undefined) yield* setState(state);
}

/** The IDs that a group or a producer refers to, and that have no intact entry, ascending. */
function deletedPendingIds(stored: BackupCollection): StreamId[] {
  // V8 hashes a BigInt by its low 64 bits, which most IDs share.
  const ids = new Set<string>();
  for (const [id] of elementsById(stored, 'pending', 'message')) ids.add(String(id));
  if (ids.size === 0) return [];
  for (const [id, value] of elementsById(stored, 'entry')) if (isIntact(value)) ids.delete(String(id));
  return Array.from(ids, BigInt).sort((a, b) => (a < b ? -1 : 1));
}

function* elementsById(
  stored: BackupCollection,
  ...kinds: readonly StreamKey['kind'][]
): Generator<readonly [StreamId, Buffer]> {
  for (const [name, value] of elementsOf(stored)) {
    const parsed = parseStreamKey(name);
    if (parsed !== undefined && 'id' in parsed && kinds.includes(parsed.kind)) yield [parsed.id, value];
  }
}

function isIntact(entry: Buffer): boolean {
  return new EntryParts(entry).count() !== undefined;
}

const PLACEHOLDER = [Buffer.from('x'), Buffer.alloc(0)];

/** Returns the number of entries, and the ID of the first. @param placeholders ascending. */
function* entryRequests(
  stored: BackupCollection,
  placeholders: readonly StreamId[],
  onDamaged: (id: StreamId) => void,
): Generator<KeyRequest, { readonly length: number; readonly firstId: StreamId | undefined }> {
  let firstId: StreamId | undefined;
  let last = 0n;
  let length = 0;
  let next = 0;
  for (const [id, value] of elementsById(stored, 'entry')) {
    if (!isIntact(value)) {
      onDamaged(id);
      continue;
    }
    length++;
    firstId ??= id;
    while (next < placeholders.length && placeholders[next]! < id) yield addEntry(placeholders[next++]!, PLACEHOLDER);
    if (id <= last) throw new BrokenCollectionError('its entries are out of order');
    last = id;
    const parts: Buffer[] = [];
    new EntryParts(value).visit(part => parts.push(part));
    yield addEntry(id, parts);
  }
  for (const id of placeholders.slice(next)) yield addEntry(id, PLACEHOLDER);
  if (last === 0n && placeholders.length === 0) yield CREATE_EMPTY;
  return { length, firstId };
}

function* elementsOf(stored: BackupCollection): Generator<readonly [Buffer, Buffer]> {
  for (const [key, value] of stored.read()) yield [key as Buffer, value as Buffer];
}

function known(name: Buffer | undefined): Buffer {
  if (name === undefined) throw new BrokenCollectionError('a consumer or a group is missing');
  return name;
}
