import { encodeModuleValue } from '../../../commands/modules/module-types.ts';
import { Stream } from '../../../commands/streams/stream.ts';
import { ENTRIES, idIn } from '../../../commands/streams/stream-keys.ts';
import { pairsOf, writeStreamState } from '../../../commands/streams/stream-rdb.ts';
import { EntryParts, stateIn } from '../../../commands/streams/stream-values.ts';
import { type CollectionType, hasDeadlines, rootsIn } from '../../../data/collections/open-collection.ts';
import { readLeafHeader } from '../../../data/collections/pages/leaf-codec.ts';
import { type EncodedPage, NO_PAGE, type PageNumber } from '../../../data/collections/pages/page-memory.ts';
import type { PageTable } from '../../../data/collections/pages/page-table.ts';
import { readStoredLeaf, type StoredPart } from '../../../data/collections/pages/stored-leaf.ts';
import { scoreOf } from '../../../data/collections/tree/score-words.ts';
import { TreeSortedMap } from '../../../data/collections/tree/tree-sorted-map.ts';
import type { LogTime } from '../../../data/execution-context.ts';
import { assert } from '../../../lib/assert.ts';
import { readerOf } from '../../../lib/byte-reader.ts';
import { stable } from '../../../lib/own-bytes.ts';
import { EXPIRING_HASH } from '../../../rdb/expiring-hashes.ts';
import { MODULE_VALUE } from '../../../rdb/module-values.ts';
import { MAX_COMPRESSED_BYTES, RdbOutput } from '../../../rdb/rdb-output.ts';
import { MAX_NODE_BYTES, MAX_NODE_ENTRIES, StreamOutput, streamNodeParts } from '../../../rdb/stream-output.ts';
import { countOf, ENCODING } from '../../../rdb/value-output.ts';
import { NEVER } from '../../../store/records/record.ts';
import { isModuleType } from '../../../store/records/value-type.ts';
import { SLICE_BYTES } from './frames.ts';

/** Reads a page of a snapshot. The result is valid until the next call. */
export type PageSource = (page: PageNumber) => EncodedPage | undefined;

/** Yields after each time slice. */
type Steps<T> = Generator<undefined, T>;

/** Bytes of a value; or a request to yield to the event loop. */
type Parts = Generator<Uint8Array | undefined, void>;

/** A value's type byte, and what follows it. */
export interface TreeValue {
  readonly encoding: number;
  readonly parts: Parts;
}

interface Element {
  readonly key: Buffer;
  readonly value: Buffer;
  /** In a tree with scores, they are the last two. */
  readonly words: readonly number[];
}

/** Leaves whose headers are read, or pages that are freed, per time slice. */
const PAGES_PER_SLICE = 500;
/** What an element adds to a time slice besides its bytes. */
const ELEMENT_BYTES = 16;

/**
 * Encodes large collections for an RDB file straight from their chains of leaves, in constant memory. The format puts
 * counts first, so each chain is read twice.
 */
export class TreeEncoder {
  readonly #pageAt: PageSource;
  readonly #time: LogTime;
  readonly #scratch: PageTable;
  readonly #out = new RdbOutput();
  /** Parts that precede the bytes in `#out`. */
  #ready: Uint8Array[] = [];

  /** @param time that of the snapshot. @param scratch holds the consumer groups of one stream at a time. */
  constructor(pageAt: PageSource, time: LogTime, scratch: PageTable) {
    this.#pageAt = pageAt;
    this.#time = time;
    this.#scratch = scratch;
  }

  /**
   * @param record the value of the key's record.
   * @returns undefined for a hash whose fields have all expired.
   * @throws CommandError while the parts are read, if a stream entry is corrupt.
   */
  *encode(type: CollectionType, record: Buffer, hasFieldExpiry: boolean): Steps<TreeValue | undefined> {
    const [first, second] = rootsIn(record) as [PageNumber, PageNumber];
    if (hasDeadlines(record)) return yield* this.#expiringHash(first, second, hasFieldExpiry);
    if (type === 'stream') {
      const state = stateIn(this.#elements(first).next().value!.value);
      const output = new StreamOutput(state.idempotency !== undefined);
      return { encoding: output.encoding, parts: this.#stream(first, output) };
    }
    if (isModuleType(type)) return { encoding: MODULE_VALUE, parts: encodeModuleValue(type, () => this.#items(first)) };
    // The second tree of a sorted set is in the order of the scores.
    const root = type === 'zset' ? second : first;
    this.#out.count(yield* this.#sizeOf(root));
    const parts = this.#write(this.#elements(root), ({ key, value, words }) => {
      this.#string(key);
      if (type === 'hash') this.#string(value);
      if (type === 'zset') this.#out.double(scoreIn(words));
    });
    return { encoding: TABLE_ENCODINGS[type], parts };
  }

  *#expiringHash(root: PageNumber, deadlines: PageNumber, hasFieldExpiry: boolean): Steps<TreeValue | undefined> {
    const { ms, offsetMs } = this.#time;
    let size = yield* this.#sizeOf(root);
    let earliest = Number.POSITIVE_INFINITY;
    for (const element of this.#elements(deadlines)) {
      if (element === undefined) yield;
      else if (scoreIn(element.words) <= ms) size--;
      else earliest = Math.min(earliest, scoreIn(element.words));
    }
    if (size === 0) return undefined;
    const expires = hasFieldExpiry && earliest !== Number.POSITIVE_INFINITY;
    const unixMs = (deadline: number): number => Math.round(deadline + offsetMs);
    if (expires) this.#out.littleEndian(unixMs(earliest), 8);
    this.#out.count(size);
    // Both trees are in the order of the fields' hashes.
    const timed = this.#elements(deadlines).filter(element => element !== undefined);
    let next = timed.next().value;
    const parts = this.#write(this.#elements(root), ({ key, value }) => {
      const deadline = next?.key.equals(key) ? scoreIn(next.words) : NEVER;
      if (deadline !== NEVER) next = timed.next().value;
      if (deadline !== NEVER && deadline <= ms) return;
      if (expires) this.#out.count(deadline === NEVER ? 0 : unixMs(deadline) - unixMs(earliest) + 1);
      this.#string(key);
      this.#string(value);
    });
    return { encoding: expires ? EXPIRING_HASH : ENCODING.hashTable, parts };
  }

  /** The state and the groups come before the entries in the tree, and after them in the file. */
  *#stream(root: PageNumber, output: StreamOutput): Parts {
    const metadata = new TreeSortedMap(this.#scratch);
    let [nodeCount, length] = [0, 0];
    let firstId: bigint | undefined;
    for (const node of this.#streamNodes(root, ({ key, value }) => metadata.set(key, value))) {
      if (node === undefined) yield;
      else {
        nodeCount++;
        length += node.length;
        firstId ??= idIn(node[0]!.key, ENTRIES);
      }
    }
    yield countOf(nodeCount);
    for (const node of this.#streamNodes(root, () => {})) {
      if (node === undefined) yield;
      else yield* streamNodeParts(node.map(entryIn));
    }
    for (const _ of writeStreamState(new Stream(metadata), { length, firstId }, output, true)) yield;
    yield output.afterNodes;
    metadata.release();
    while (this.#scratch.freeReleased(PAGES_PER_SLICE) === PAGES_PER_SLICE) yield;
  }

  /** Groups the entries of a stream into nodes. @param other receives the elements that are not entries. */
  *#streamNodes(root: PageNumber, other: (element: Element) => void): Generator<readonly Element[] | undefined> {
    let node: Element[] = [];
    let bytes = 0;
    for (const element of this.#elements(root)) {
      if (element === undefined) yield;
      else if (element.key[0] !== ENTRIES[0]) other(element);
      else {
        bytes += element.value.length;
        if (node.length === MAX_NODE_ENTRIES || (node.length > 0 && bytes > MAX_NODE_BYTES)) {
          yield node;
          [node, bytes] = [[], element.value.length];
        }
        node.push(element);
      }
    }
    if (node.length > 0) yield node;
  }

  *#items(root: PageNumber): Generator<Buffer> {
    for (const element of this.#elements(root)) if (element !== undefined) yield element.key;
  }

  *#write(elements: Iterable<Element | undefined>, write: (element: Element) => void): Parts {
    for (const element of elements) {
      if (element !== undefined) write(element);
      else {
        yield* this.#take();
        yield;
      }
    }
    yield* this.#take();
  }

  /** A long string is an overflow page, which never changes, so it is not copied. */
  #string(bytes: Buffer): void {
    if (bytes.length <= MAX_COMPRESSED_BYTES) return this.#out.string(bytes);
    this.#out.count(bytes.length);
    this.#ready = [...this.#take(), bytes];
  }

  #take(): readonly Uint8Array[] {
    const parts = [...this.#ready.splice(0), Buffer.from(this.#out.view())];
    this.#out.reset();
    return parts;
  }

  *#sizeOf(root: PageNumber): Steps<number> {
    let size = 0;
    for (let page = root, leaves = 1; page !== NO_PAGE; leaves++) {
      const header = readLeafHeader(readerOf(this.#page(page).content));
      size += header.size;
      page = header.next;
      if (leaves % PAGES_PER_SLICE === 0) yield;
    }
    return size;
  }

  /** The elements of a tree in order, and undefined after each time slice. */
  *#elements(root: PageNumber): Generator<Element | undefined, undefined> {
    let bytes = 0;
    for (let page = root; page !== NO_PAGE; ) {
      const leaf = readStoredLeaf(Buffer.from(this.#page(page).content));
      for (const { key, value, words } of leaf.elements) {
        const element = { key: this.#bytesOf(key), value: this.#bytesOf(value), words };
        yield element;
        bytes += ELEMENT_BYTES + element.key.length + element.value.length;
        if (bytes < SLICE_BYTES) continue;
        bytes = 0;
        yield;
      }
      page = leaf.next;
    }
  }

  #bytesOf(part: StoredPart): Buffer {
    return typeof part === 'number' ? stable(this.#page(part).tail!) : part;
  }

  #page(page: PageNumber): EncodedPage {
    const encoded = this.#pageAt(page);
    assert(encoded !== undefined, 'Cannot encode a collection: its snapshot lacks a page');
    return encoded;
  }
}

const TABLE_ENCODINGS = {
  list: ENCODING.plainList,
  set: ENCODING.setTable,
  hash: ENCODING.hashTable,
  zset: ENCODING.sortedSetTable,
} as const;

function scoreIn(words: readonly number[]): number {
  return scoreOf(words.at(-2)!, words.at(-1)!);
}

function entryIn({ key, value }: Element): { readonly id: bigint; readonly pairs: readonly Buffer[] } {
  const id = idIn(key, ENTRIES);
  return { id, pairs: pairsOf({ id, parts: new EntryParts(value) }) };
}
