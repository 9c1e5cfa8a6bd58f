import { assert } from '../../../lib/assert.ts';
import { type ByteReader, readerOf } from '../../../lib/byte-reader.ts';
import { concatInSlices } from '../../../lib/concat-in-slices.ts';
import type { Steps } from '../../../lib/steps.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { isAbsolute } from '../../../storage/records/deadline.ts';
import { NEVER } from '../../../storage/records/record.ts';
import { type EachElement, elementWriter } from '../../../types/collections/elements.ts';
import { type Databases, INTERNAL_INDEX } from '../../../types/dataset/databases.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { TOLERANCE_MS } from '../../../types/dataset/execution-context.ts';
import type { ShardCommandContext } from './shard-command-context.ts';
import { parseRanges } from './shard-commands.ts';
import { includesSlot, type SlotRange } from './shard-map.ts';
import { NOT_SERVED } from './shard-state.ts';
import { isSequence, KEY_TYPES, type KeyType, Piece } from './slot-chunk.ts';
import { keysIn } from './slot-keys.ts';

const HAS_LEFTOVERS = 'UNAVAILABLE the keys of an earlier transfer have yet to be deleted';

function hasKeysIn({ all }: Databases, range: SlotRange): boolean {
  return all.some(dataset => !keysIn(dataset, range).next().done);
}

export function prepareImport(
  { keys: { reply }, replica: { databases }, shard }: ShardCommandContext,
  [, text]: readonly Buffer[],
): void {
  // A shard remembers only one partial key, so that of an aborted transfer has to be deleted first.
  if (shard.hasPartialKey || hasKeysIn(databases, parseRanges(text!)[0]!)) reply.error(HAS_LEFTOVERS);
  else reply.integer(Math.floor(databases.shared.nowMs));
}

/** Stores a chunk (`slot-chunk.ts`). Clients see none of its keys before the shard adopts a map that gives it the slots. */
export function* importSlots(
  context: ShardCommandContext,
  [, version, cursor, askedMs, leadMs, chunk]: readonly Buffer[],
): Steps<void> {
  const { reply } = context.keys;
  const { databases } = context.replica;
  const { shared } = databases;
  const { map, id } = context.shard;
  if (map.version !== Number(version) || map.transfer?.to !== id) return reply.raw(NOT_SERVED);
  if (cursor!.length === 0 && hasKeysIn(databases, map.transfer)) return reply.error(HAS_LEFTOVERS);
  const input = readerOf(chunk!);
  const toOwnTime = timeConversion(input.f64(), Number(askedMs), shared.nowMs, Number(leadMs));
  // Every key of the slots gets a version that it has never had in the source, so a move aborts a WATCH.
  shared.version = Math.max(shared.version, input.f64()) + 1;
  let dataset = databases.at(0);
  const ownBytes = shared.bytes - (cursor!.length === 0 ? 0 : context.shard.importedBytes);
  let partial: Buffer | undefined;
  while (input.remaining > 0) {
    const piece = input.u8();
    if (piece !== Piece.database) {
      const key = input.bytes();
      assert(
        dataset.dbIndex === INTERNAL_INDEX || includesSlot(map.transfer, slotOf(key)),
        'Cannot import a key: its slot is not being moved',
      );
      if (piece === Piece.expired) dataset.remove(key);
      else if (!(yield* importKey(databases, dataset, key, input, toOwnTime))) partial = key;
      if (!dataset.has(key)) expiredInTransit(context, dataset, key);
    } else {
      dataset = databases.at(input.u16());
      if (input.u8() === 1 && dataset.dbIndex !== INTERNAL_INDEX)
        for (let slot = map.transfer.first; slot <= map.transfer.last; slot++)
          dataset.recordRemoval(slot, shared.version);
    }
    if (shared.work.isSpent) yield* context.pause();
  }
  context.shard.importedBytes = shared.bytes - ownBytes;
  context.shard.notePartial(dataset.dbIndex, partial);
  reply.integer(Math.floor(shared.nowMs));
}

/** The transfer may yet be aborted. So for a change feed the key expires once, in whichever shard then serves it. */
function expiredInTransit({ feeds, effects }: ShardCommandContext, dataset: Dataset, key: Buffer): void {
  if (feeds.of(dataset).length > 0) dataset.putExpired(key);
  else effects.expiredInTransit(dataset, key);
}

/**
 * Each shard has its own clock. The source has read its one between two readings of this shard's. If that fits, expiry
 * times stay as they are. Otherwise the remaining TTLs do, so that a lock does not end early. Absolute
 * deadlines always stay.
 *
 * @param leadMs `clockLeadMs`. In a slow transfer the two readings are so far apart that a wrong clock fits too.
 */
function timeConversion(sourceMs: number, beforeMs: number, afterMs: number, leadMs: number): (atMs: number) => number {
  const agree = leadMs <= TOLERANCE_MS && sourceMs >= beforeMs - TOLERANCE_MS && sourceMs <= afterMs + TOLERANCE_MS;
  return atMs => (agree || atMs === NEVER || isAbsolute(atMs) ? atMs : atMs + afterMs - sourceMs);
}

/** @returns whether the key is complete. */
function* importKey(
  databases: Databases,
  dataset: Dataset,
  key: Buffer,
  input: ByteReader,
  toOwnTime: (atMs: number) => number,
): Steps<boolean> {
  const type = KEY_TYPES[input.u8()]!;
  const elements: Parameters<EachElement>[] = [];
  while (input.u8() === 1) elements.push([input.bytes(), input.bytes(), input.f64()]);
  const [isLast, expiryAtMs] = [input.u8() === 1, toOwnTime(input.f64())];
  if (type === 'string' && isLast && elements.length === 1 && !dataset.has(key)) {
    dataset.put(key, elements[0]![1], expiryAtMs);
    return true;
  }
  const add = adderOf(dataset, key, type, toOwnTime);
  const isRecord = dataset.dbIndex === INTERNAL_INDEX;
  for (const [name, value, number] of elements) add(name, isRecord ? withHomeIndex(databases, value) : value, number);
  dataset.collections.commit();
  if (!isLast) return false;
  // Only a complete key may expire, or its later pieces would recreate it.
  if (type === 'string') dataset.put(key, yield* joinParts(dataset, key), expiryAtMs);
  else if (expiryAtMs !== NEVER) dataset.expireAt(key, expiryAtMs);
  return true;
}

function withHomeIndex(databases: Databases, item: Buffer): Buffer {
  return Buffer.concat([Buffer.of(databases.at(item[0]!).homeIndex), item.subarray(1)]);
}

function adderOf(
  { collections }: Dataset,
  key: Buffer,
  type: KeyType,
  toOwnTime: (atMs: number) => number,
): EachElement {
  if (type === 'expiring hash') {
    const add = elementWriter('hash', collections.openExpiringHash(key));
    return (field, value, atMs) => add(field, value, toOwnTime(atMs));
  }
  // The parts of a string wait in a list. Appending to the string would write all of it to the disk for each chunk.
  const opened = collections.open(key, type === 'string' ? 'list' : type);
  const add = elementWriter(opened.type, opened);
  return isSequence(type) ? (empty, item) => add(item, empty, 0) : add;
}

/** All parts but the last have the same length. */
function* joinParts({ collections }: Dataset, key: Buffer): Steps<Buffer> {
  const list = collections.open(key, 'list');
  const length = (list.size - 1) * list.at(0)!.length + list.at(list.size - 1)!.length;
  return yield* concatInSlices(
    Array(list.size)
      .keys()
      .map(i => list.at(i)!),
    length,
  );
}
