import { viewOf } from '../../../lib/byte-range.ts';
import { readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { REDELIVERY_KEY } from '../../../protocol/redis/key-limits.ts';
import { FIRST_POSITION } from '../../../storage/operations/key-page.ts';
import type { ValueType } from '../../../storage/records/value-type.ts';
import { type EachElement, visitElements } from '../../../types/collections/elements.ts';
import { OpenExpiringHash } from '../../../types/collections/field-expiry/open-expiring-hash.ts';
import { type Databases, INTERNAL_INDEX } from '../../../types/dataset/databases.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import type { SharedState } from '../../../types/dataset/shared-state.ts';
import { hasMisplacedRecords } from '../blocked-clients/undoable-pops.ts';
import type { ChangeFeed } from '../change-feeds/change-feed.ts';
import type { ShardCommandContext } from './shard-command-context.ts';
import { parseRanges } from './shard-commands.ts';
import type { SlotRange } from './shard-map.ts';
import { NOT_SERVED } from './shard-state.ts';
import { isSequence, KEY_TYPES, type KeyType, Piece } from './slot-chunk.ts';
import { bytesOfKey, compareKeys, keysIn, type SlotKey } from './slot-keys.ts';

/** A chunk ends at either limit: some ten milliseconds of work. One element may be larger. */
const CHUNK_BYTES = 1 << 20;
const CHUNK_ELEMENTS = 8_192;
const STRING_PART_BYTES = 256 << 10;

/** These limits of a transfer bound the pause of its slots. A larger slot moves alone. */
const TRANSFER_BYTES = 256 << 10;
const TRANSFER_KEYS = 256;
const TRANSFER_SLOTS = 512;
/** Between regions the round trips dominate the pause. So keys and bytes scale with the round trip, up to one chunk. */
const SCALE_STEP_MS = 10;
const MAX_SCALE = 16;

const MAX_FEED_LAG_MS = 2_000;

const EMPTY = Buffer.alloc(0);

export function measureSlots(
  { keys, replica: { databases }, feeds }: ShardCommandContext,
  [, text, roundTripMs]: readonly Buffer[],
): void {
  if (hasMisplacedRecords(databases) || databases.filled.some(dataset => dataset.has(REDELIVERY_KEY)))
    return keys.reply.error('UNAVAILABLE blocking pops from before the resharding have yet to be confirmed');
  if (feeds.all.some(feed => wouldStallTransfer(feed, databases.shared)))
    return keys.reply.error('UNAVAILABLE the events of a change feed have yet to reach their stream');
  const scale = Math.min(MAX_SCALE, 1 + Number(roundTripMs) / SCALE_STEP_MS);
  keys.reply.integer(lastSlotOfTransfer(databases, parseRanges(text!)[0]!, scale));
}

/** A transfer waits for the outbox while its slots are frozen, and those may include the stream's own. */
function wouldStallTransfer({ outbox: { oldest }, isLocal }: ChangeFeed, { nowMs }: SharedState): boolean {
  return oldest !== undefined && (isLocal || nowMs - oldest.addedMs > MAX_FEED_LAG_MS);
}

function lastSlotOfTransfer({ all }: Databases, { first, last }: SlotRange, scale: number): number {
  const [maxBytes, maxKeys] = [Math.min(CHUNK_BYTES, scale * TRANSFER_BYTES), scale * TRANSFER_KEYS];
  const limit = Math.min(last, first + TRANSFER_SLOTS - 1);
  let [bytes, keys] = [0, 0];
  for (let slot = first; slot <= limit; slot++)
    for (const dataset of all.filter(({ store }) => store.accounts.keysIn(slot) > 0))
      for (const { key } of keysIn(dataset, { first: slot, last: slot })) {
        bytes += bytesOfKey(dataset, key);
        if (bytes > maxBytes || ++keys > maxKeys) return Math.max(first, slot - 1);
      }
  return limit;
}

/** Where the next chunk begins. Frozen slots do not change, so any replica can continue there. */
interface Cursor extends SlotKey {
  readonly dbIndex: number;
  /** The key's elements that have been sent. */
  readonly offset: number;
}

const START: Cursor = { dbIndex: 0, position: FIRST_POSITION, key: EMPTY, offset: 0 };

function encodeCursor({ dbIndex, position, offset, key }: Cursor): Buffer {
  const out = new ByteWriter();
  for (const number of [dbIndex, position, offset]) out.f64(number);
  out.raw(key);
  return out.view();
}

function decodeCursor(bytes: Buffer): Cursor {
  const input = readerOf(bytes);
  return { dbIndex: input.f64(), position: input.f64(), offset: input.f64(), key: input.rest() };
}

export function exportSlots(
  { keys: { reply }, replica, shard, feeds }: ShardCommandContext,
  [, version, cursor]: readonly Buffer[],
): void {
  const { map } = shard;
  if (map.version !== Number(version) || map.transfer?.from !== shard.id) return reply.raw(NOT_SERVED);
  // The target's events for these keys must not overtake the ones from before the freeze.
  if (feeds.all.some(({ outbox }) => (outbox.oldest?.mapVersion ?? map.version) < map.version))
    return reply.raw(NOT_SERVED);
  const writer = new ChunkWriter(replica.databases);
  const next = writer.write(map.transfer, cursor!.length === 0 ? START : decodeCursor(cursor!));
  reply.array(2);
  reply.bulk(next === undefined ? EMPTY : encodeCursor(next));
  reply.bulk(writer.out.view());
}

/** Writes one chunk (`slot-chunk.ts`). */
class ChunkWriter {
  readonly out = new ByteWriter();
  readonly #databases: Databases;
  #elements = 0;

  constructor(databases: Databases) {
    this.#databases = databases;
  }

  get #isFull(): boolean {
    return this.out.length >= CHUNK_BYTES || this.#elements >= CHUNK_ELEMENTS;
  }

  /** @returns undefined if this is the last chunk. */
  write(range: SlotRange, cursor: Cursor): Cursor | undefined {
    const { out } = this;
    const { shared, all } = this.#databases;
    out.f64(shared.nowMs);
    out.f64(shared.version);
    for (const dataset of all
      .filter(({ dbIndex }) => dbIndex >= cursor.dbIndex)
      .sort((a, b) => a.dbIndex - b.dbIndex)) {
      const { dbIndex } = dataset;
      const from = dbIndex === cursor.dbIndex ? cursor : START;
      out.u8(Piece.database);
      out.u16(dbIndex);
      out.u8(Number(from === START));
      for (const found of keysIn(dataset, range, from.position).filter(each => compareKeys(each, from) >= 0)) {
        const offset = this.#isFull
          ? 0
          : this.#writeKey(dataset, found.key, found.key.equals(from.key) ? from.offset : 0);
        if (offset !== undefined) return { ...found, dbIndex, offset };
      }
    }
    return undefined;
  }

  /** @returns the offset at which the next chunk continues the key; undefined if that is complete. */
  #writeKey(dataset: Dataset, key: Buffer, from: number): number | undefined {
    const { out } = this;
    const found = dataset.find(key);
    this.#elements++;
    out.u8(found === undefined ? Piece.expired : Piece.key);
    out.bytes(key);
    if (found === undefined) return undefined;
    const expiry = dataset.expiryToCopy(key);
    const { type, size, visit } = elementsOf(dataset, key, found.type ?? 'string');
    const isRecord = dataset.dbIndex === INTERNAL_INDEX && type === 'list';
    const step = Math.min(256, Math.ceil((CHUNK_BYTES * size) / (1 + dataset.valueSizeOf(key)!.bytes)));
    out.u8(KEY_TYPES.indexOf(type));
    let offset = from;
    const hasRoom = (): boolean => offset === from || !this.#isFull;
    while (offset < size && hasRoom())
      visit(offset, Math.min(step, size - offset), (name, value, number) => {
        if (!hasRoom()) return;
        out.u8(1);
        out.bytes(name);
        out.bytes(isRecord ? this.#withDbIndex(value) : value);
        out.f64(number);
        this.#elements++;
        offset++;
      });
    out.u8(0);
    out.u8(Number(offset === size));
    out.f64(expiry);
    return offset === size ? undefined : offset;
  }

  #withDbIndex(item: Buffer): Buffer {
    const { dbIndex } = this.#databases.all.find(({ homeIndex }) => homeIndex === item[0])!;
    return Buffer.concat([Buffer.of(dbIndex), item.subarray(1)]);
  }
}

/** A value as a sequence of at least one element. */
interface Elements {
  readonly type: KeyType;
  readonly size: number;
  /** Visits at least one of the elements. */
  visit(from: number, count: number, each: EachElement): void;
}

function elementsOf(dataset: Dataset, key: Buffer, type: ValueType): Elements {
  if (type === 'string') {
    const value = viewOf(dataset.valueInPlace(key, type)!);
    const partAt = (i: number): Buffer => value.subarray(i * STRING_PART_BYTES, (i + 1) * STRING_PART_BYTES);
    return {
      type,
      size: Math.ceil(value.length / STRING_PART_BYTES) || 1,
      visit: (from, _, each) => each(EMPTY, partAt(from), 0),
    };
  }
  const opened = dataset.collections.open(key, type);
  if (opened instanceof OpenExpiringHash)
    return { type: 'expiring hash', size: opened.size, visit: (...range) => opened.visitToCopy(...range) };
  const visit: Elements['visit'] = (from, count, each) =>
    visitElements(type, opened, from, count, isSequence(type) ? item => each(EMPTY, item, 0) : each);
  return { type, size: opened.size, visit };
}
