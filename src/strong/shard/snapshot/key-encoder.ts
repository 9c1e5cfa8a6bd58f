import { encodeModuleValue } from '../../../commands/module-types.ts';
import { CopyError } from '../../../engine-host/keyspace-copy.ts';
import { rangeOf } from '../../../lib/byte-range.ts';
import { stable } from '../../../lib/own-bytes.ts';
import type { Steps } from '../../../lib/steps.ts';
import { ENCODED_PER_SLICE } from '../../../lib/time-slices.ts';
import { type BacklenForm, hasDisputedBacklen } from '../../../protocol/rdb/backlen.ts';
import { beginExpiringHash, EXPIRING_HASH } from '../../../protocol/rdb/expiring-hashes.ts';
import type { KeyOutput } from '../../../protocol/rdb/file-output.ts';
import { MODULE_VALUE } from '../../../protocol/rdb/module-values.ts';
import type { RdbOutput } from '../../../protocol/rdb/rdb-output.ts';
import { MAX_NODE_BYTES, MAX_NODE_ENTRIES, StreamNode, StreamOutput } from '../../../protocol/rdb/stream-output.ts';
import {
  beginTable,
  ENCODING,
  isTableType,
  TABLE_ENCODINGS,
  type TableType,
} from '../../../protocol/rdb/value-output.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { MAX_INLINE_VALUE } from '../../../storage/hash-table/record-layout.ts';
import { NEVER } from '../../../storage/records/record.ts';
import { isModuleType, type ModuleTypeName, type ValueType } from '../../../storage/records/value-type.ts';
import { type EachElement, visitElements } from '../../../types/collections/elements.ts';
import { ENCODINGS } from '../../../types/collections/encodings.ts';
import { hasDeadlines, isTree } from '../../../types/collections/open-collection.ts';
import { StoredElements } from '../../../types/collections/stored-elements.ts';
import { dueMsOf, unixMsOf } from '../../../types/dataset/deadline-times.ts';
import type { DatasetTime } from '../../../types/dataset/execution-context.ts';
import { Stream } from '../../../types/streams/stream.ts';
import { ENTRIES, idIn } from '../../../types/streams/stream-keys.ts';
import { pairsOf, writeStreamState } from '../../../types/streams/stream-rdb.ts';
import { EntryParts } from '../../../types/streams/stream-values.ts';
import type { DatasetEncoder, EachRecord } from '../../member/snapshot/dataset-encoder.ts';
import { StreamMetadata } from './stream-metadata.ts';

/** What a key, an element or a leaf counts as, besides its bytes. */
const ITEM_BYTES = 128;

export interface KeySource {
  readonly dataset: DatasetEncoder;
  readonly db: number;
  /** That of the snapshot. */
  readonly time: DatasetTime;
  readonly hasFieldExpiry: boolean;
  isWanted(slot: number): boolean;
}

/** Begins the current key with this type byte. @returns the output for its value. */
type Begin = (encoding: number) => RdbOutput;

/**
 * Writes the keys of a dataset's snapshot in RDB format, straight from their records and pages. Collections get the
 * plain encodings, which Redis converts to its compact ones as it loads them. Those have a count first, so a large
 * collection is read twice.
 */
export class KeyEncoder {
  readonly #source: KeySource;
  readonly #output: KeyOutput;
  /** The keys that may take more than a time slice. The store must not change during a scan, so they wait for its end. */
  readonly #deferred: Steps<void>[] = [];
  #spentBytes = 0;
  #slices = 0;

  constructor(source: KeySource, output: KeyOutput) {
    this.#source = source;
    this.#output = output;
  }

  /** Writes whole keys, for about one time slice. @returns false at the end. @throws CopyError */
  *writeSome(): Steps<boolean> {
    const { dataset, isWanted } = this.#source;
    for (const slices = this.#slices; slices === this.#slices;) {
      if (!dataset.visitRecords(isWanted, this.#visit)) return false;
      while (this.#deferred.length > 0) yield* this.#deferred.pop()!;
      if (this.#spend(0)) yield;
    }
    return true;
  }

  /** @returns whether the time slice has ended. */
  #spend(bytes: number): boolean {
    this.#spentBytes += ITEM_BYTES + bytes;
    if (this.#spentBytes < ENCODED_PER_SLICE) return false;
    this.#spentBytes = 0;
    this.#slices++;
    return true;
  }

  readonly #visit: EachRecord = (key, type, deadline, record) => {
    this.#spentBytes += ITEM_BYTES + key.length + record.length;
    if (!this.#isLive(deadline)) return;
    const isLong = record.length > MAX_INLINE_VALUE;
    if (type === 'string' && record.length < ENCODED_PER_SLICE / 4)
      this.#begin(key, deadline, ENCODING.string).string(record);
    else if (isTableType(type) && !isTree(record) && !hasDeadlines(record))
      this.#writePacked(type, record, this.#begin(key, deadline, TABLE_ENCODINGS[type]));
    else
      this.#deferred.push(this.#write(Buffer.from(key), type, deadline, isLong ? stable(record) : Buffer.from(record)));
  };

  #isLive(deadline: number): boolean {
    return dueMsOf(deadline, this.#source.time) > this.#source.time.ms;
  }

  #begin(key: Buffer, deadline: number, encoding: number): RdbOutput {
    const { db, time } = this.#source;
    this.#output.beginKey(db, key, deadline === NEVER ? undefined : unixMsOf(deadline, time), encoding);
    return this.#output.value;
  }

  #writePacked(type: TableType, record: Buffer, out: RdbOutput): void {
    const packed = ENCODINGS[type].pack(rangeOf(record));
    visitElements(type, packed, 0, packed.size, beginTable(out, type, packed.size));
    this.#spentBytes += ITEM_BYTES * packed.size;
  }

  *#write(key: Buffer, type: ValueType, deadline: number, record: Buffer): Steps<void> {
    const begin: Begin = encoding => this.#begin(key, deadline, encoding);
    if (type === 'string') {
      begin(ENCODING.string).string(record);
      return yield;
    }
    const elements = new StoredElements(type, record, this.#source.dataset.pages);
    try {
      if (type === 'stream') yield* this.#writeStream(elements, begin);
      else if (isModuleType(type)) yield* this.#writeModuleValue(type, elements, begin(MODULE_VALUE));
      else if (hasDeadlines(record)) yield* this.#writeExpiringHash(elements, begin);
      else yield* this.#writeTree(type, elements, begin(TABLE_ENCODINGS[type]));
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      const name = JSON.stringify(key.toString());
      throw new CopyError(`the key ${name} of database ${this.#source.db} cannot be read: ${error.message}`);
    }
  }

  *#forEach(elements: StoredElements, each: EachElement): Steps<void> {
    for (const { name, value, number } of elements.read()) {
      each(name, value, number);
      if (this.#spend(name.length + value.length)) yield;
    }
  }

  *#writeTree(type: TableType, elements: StoredElements, out: RdbOutput): Steps<void> {
    let count = 0;
    for (const size of elements.leafSizes()) {
      count += size;
      if (this.#spend(0)) yield;
    }
    yield* this.#forEach(elements, beginTable(out, type, count));
  }

  *#writeExpiringHash(fields: StoredElements, begin: Begin): Steps<void> {
    const unixMs = (deadline: number): number => Math.round(unixMsOf(deadline, this.#source.time));
    let [count, earliestMs] = [0, Number.POSITIVE_INFINITY];
    yield* this.#forEach(fields, (_name, _value, deadline) => {
      if (!this.#isLive(deadline)) return;
      count++;
      if (deadline !== NEVER) earliestMs = Math.min(earliestMs, unixMs(deadline));
    });
    if (count === 0) return;
    const expires = this.#source.hasFieldExpiry && earliestMs !== Number.POSITIVE_INFINITY;
    const add = expires
      ? beginExpiringHash(begin(EXPIRING_HASH), count, earliestMs)
      : beginTable(begin(ENCODING.hashTable), 'hash', count);
    yield* this.#forEach(fields, (name, value, deadline) => {
      if (this.#isLive(deadline)) add(name, value, deadline === NEVER ? 0 : unixMs(deadline));
    });
  }

  *#writeModuleValue(type: ModuleTypeName, chunks: StoredElements, out: RdbOutput): Steps<void> {
    for (const part of encodeModuleValue(type, () => Iterator.from(chunks.read()).map(({ name }) => stable(name)))) {
      if (part !== undefined) {
        this.#output.inspect?.(part);
        out.raw(part);
      }
      if (this.#spend(part?.length ?? ENCODED_PER_SLICE)) yield;
    }
  }

  /** The state and the groups come before the entries in the sorted map, and after them in the file. */
  *#writeStream(elements: StoredElements, begin: Begin): Steps<void> {
    const startsNode = nodeSplitter();
    let [nodeCount, length] = [0, 0];
    let firstId: bigint | undefined;
    yield* this.#forEach(elements, (name, value) => {
      if (name[0] !== ENTRIES[0]) return;
      if (startsNode(value)) nodeCount++;
      length++;
      firstId ??= idIn(name, ENTRIES);
    });
    const stream = new Stream(yield* StreamMetadata.of(elements, bytes => this.#spend(bytes)));
    const rest = new StreamOutput(stream.state.idempotency !== undefined, undefined, this.#output.value);
    begin(rest.encoding).count(nodeCount);
    yield* this.#writeNodes(elements, rest.backlenForm);
    for (const _ of writeStreamState(stream, { length, firstId }, rest, true)) yield;
  }

  *#writeNodes(elements: StoredElements, backlenForm: BacklenForm): Steps<void> {
    const out = this.#output.value;
    const startsNode = nodeSplitter();
    let node: StreamNode | undefined;
    yield* this.#forEach(elements, (name, value) => {
      if (name[0] !== ENTRIES[0]) return;
      const id = idIn(name, ENTRIES);
      const pairs = pairsOf({ id, parts: new EntryParts(value) });
      if (backlenForm === 'padded' && pairs.some(hasDisputedBacklen)) this.#output.markPadded?.();
      if (startsNode(value)) {
        node?.writeTo(out);
        node = new StreamNode(id, pairs, backlenForm);
      }
      node!.add(id, pairs);
    });
    node?.writeTo(out);
  }
}

/** Returns a function that tells for each entry of a stream in turn whether it begins a node. */
function nodeSplitter(): (entry: Buffer) => boolean {
  let [count, bytes] = [MAX_NODE_ENTRIES, 0];
  return ({ length }) => {
    bytes += length;
    if (++count <= MAX_NODE_ENTRIES && bytes <= MAX_NODE_BYTES) return false;
    [count, bytes] = [1, length];
    return true;
  };
}
