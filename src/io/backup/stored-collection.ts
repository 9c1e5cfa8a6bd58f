import { PackedExpiringHash } from '../../data/collections/field-expiry/packed-expiring-hash.ts';
import { type CollectionType, hasDeadlines, isTree, rootsIn } from '../../data/collections/open-collection.ts';
import { PackedHash } from '../../data/collections/packed/packed-hash.ts';
import { PackedList } from '../../data/collections/packed/packed-list.ts';
import { PackedMemberSet } from '../../data/collections/packed/packed-member-set.ts';
import { PackedSortedMap } from '../../data/collections/packed/packed-sorted-map.ts';
import { PackedSortedSet } from '../../data/collections/packed/packed-sorted-set.ts';
import { NO_PAGE, type PageNumber } from '../../data/collections/pages/page-memory.ts';
import {
  readStoredLeaf,
  type StoredElement,
  type StoredLeaf,
  type StoredPart,
} from '../../data/collections/pages/stored-leaf.ts';
import {
  FIELDS,
  ITEMS,
  type Layout,
  MEMBERS,
  RANKING,
  SCORES,
  SORTED_KEYS,
} from '../../data/collections/tree/layout.ts';
import { scoreOf } from '../../data/collections/tree/score-words.ts';
import { rangeOf } from '../../lib/byte-range.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import { NEVER } from '../../store/records/record.ts';
import { isModuleType, type ModuleTypeName } from '../../store/records/value-type.ts';

/**
 * An element as command arguments: a list item, a set member, field and value, or score and member. A field that
 * expires has a third argument: the time in Unix milliseconds. A stream element is
 * a key and value of the stream's sorted map (`commands/streams/stream-keys.ts`).
 */
export type ElementArgs = readonly (string | Uint8Array)[];

/** A value other than a string, read from backups. The elements of a module type are its chunks. */
export interface BackupCollection {
  readonly type: CollectionType;
  /** @throws BrokenCollectionError */
  read(): Iterable<ElementArgs>;
}

/** Reads a page of the keyspace; undefined if it is damaged or missing. */
export type PageSource = (page: PageNumber) => Uint8Array | undefined;

/** Some pages of a collection are damaged or missing, or do not belong together. */
export class BrokenCollectionError extends Error {
  override readonly name = 'BrokenCollectionError';
}

/** For each type of large collection: the index of the root to read, and the layout of its leaves. */
const TREES: Readonly<Record<Exclude<CollectionType, ModuleTypeName>, readonly [root: number, layout: Layout]>> = {
  hash: [0, FIELDS],
  list: [0, ITEMS],
  set: [0, MEMBERS],
  // The other tree has the same members and scores.
  zset: [1, RANKING],
  stream: [0, SORTED_KEYS],
};

/** First byte of a page with one large key or value. */
const LARGE_TAG = 0;

/** A collection as a strong keyspace stores it. */
export class StoredCollection implements BackupCollection {
  readonly type: CollectionType;
  readonly #value: Buffer;
  readonly #pageAt: PageSource;
  readonly #offsetMs: number;

  /**
   * @param value the value of the key's record.
   * @param offsetMs what turns a time on the log's clock into Unix time.
   */
  constructor(type: CollectionType, value: Buffer, pageAt: PageSource, offsetMs = 0) {
    this.#offsetMs = offsetMs;
    this.type = type;
    this.#value = value;
    this.#pageAt = pageAt;
  }

  /**
   * Yields the elements in order, one leaf at a time, since a collection may not fit in memory.
   *
   * @throws BrokenCollectionError
   */
  *read(): Generator<ElementArgs> {
    if (hasDeadlines(this.#value)) return yield* this.#expiringFields();
    const storedAs = isModuleType(this.type) ? 'list' : this.type;
    if (!isTree(this.#value)) return yield* packedElements(storedAs, this.#value);
    for (const element of this.#elementsOf(...TREES[storedAs])) yield this.#argsOf(element);
  }

  /** In a large hash, the tree of deadlines has the order of the tree of fields, so the two are merged. */
  *#expiringFields(): Generator<ElementArgs> {
    const timed = (args: ElementArgs, deadline: number): ElementArgs =>
      deadline === NEVER ? args : [...args, String(deadline + this.#offsetMs)];
    if (!isTree(this.#value)) {
      const hash = new PackedExpiringHash(rangeOf(this.#value));
      const fields: ElementArgs[] = [];
      hash.visit(0, hash.size, (name, value, deadline) => fields.push(timed([name, value], deadline)));
      return yield* fields;
    }
    const deadlines = this.#elementsOf(1, SCORES);
    let next = deadlines.next();
    for (const element of this.#elementsOf(0, FIELDS)) {
      const args = this.#argsOf(element);
      if (next.done || !this.#bytesOf(next.value.key).equals(args[0] as Buffer)) yield args;
      else {
        yield timed(args, scoreOf(next.value.words.at(-2)!, next.value.words.at(-1)!));
        next = deadlines.next();
      }
    }
    if (!next.done) throw new BrokenCollectionError('it has an expiry for a field that is missing');
  }

  *#elementsOf(root: number, layout: Layout): Generator<StoredElement, void> {
    const seen = new CycleDetector();
    let page = rootsIn(this.#value)[root] ?? NO_PAGE;
    do {
      const leaf = this.#leafAt(page);
      if (leaf.layout !== layout || leaf.elements.length === 0 || seen.hasCycle(page))
        throw new BrokenCollectionError(`page ${page} belongs to another collection`);
      yield* leaf.elements;
      page = leaf.next;
    } while (page !== NO_PAGE);
  }

  #leafAt(page: PageNumber): StoredLeaf {
    try {
      return readStoredLeaf(this.#contentOf(page));
    } catch (error) {
      if (!(error instanceof MalformedMessageError)) throw error;
      throw new BrokenCollectionError(`page ${page} is malformed: ${error.message}`);
    }
  }

  #contentOf(page: PageNumber): Buffer {
    const content = this.#pageAt(page);
    if (content === undefined) throw new BrokenCollectionError(`page ${page} is damaged or missing`);
    return Buffer.from(content.buffer, content.byteOffset, content.length);
  }

  #argsOf({ words, key, value }: StoredElement): ElementArgs {
    const first = this.#bytesOf(key);
    if (this.type === 'hash' || this.type === 'stream') return [first, this.#bytesOf(value)];
    return this.type === 'zset' ? [scoreText(scoreOf(words[0]!, words[1]!)), first] : [first];
  }

  #bytesOf(part: StoredPart): Buffer {
    if (typeof part !== 'number') return part;
    const content = this.#contentOf(part);
    if (content[0] !== LARGE_TAG) throw new BrokenCollectionError(`page ${part} is not a large element`);
    return content.subarray(1);
  }
}

function packedElements(type: CollectionType, value: Buffer): readonly ElementArgs[] {
  const elements: ElementArgs[] = [];
  if (type === 'hash' || type === 'stream') {
    const pairs = type === 'hash' ? new PackedHash(rangeOf(value)) : new PackedSortedMap(rangeOf(value));
    pairs.visit(0, pairs.size, (name, value) => elements.push([name, value]));
  } else if (type === 'zset') {
    const sortedSet = new PackedSortedSet(rangeOf(value));
    sortedSet.visit(0, sortedSet.size, (member, score) => elements.push([scoreText(score), member]));
  } else {
    const members = type === 'list' ? new PackedList(rangeOf(value)) : new PackedMemberSet(rangeOf(value));
    members.visit(0, members.size, member => elements.push([member]));
  }
  return elements;
}

/** Formats a score as a `ZADD` argument. */
export function scoreText(score: number): string {
  return Number.isFinite(score) ? String(score) : score > 0 ? 'inf' : '-inf';
}

/** Detects a cycle in a chain of pages in constant memory (Brent's algorithm). */
class CycleDetector {
  #marked: PageNumber = NO_PAGE;
  #steps = 0;
  #limit = 1;

  /** Returns true on a cycle, at the latest during its third lap. */
  hasCycle(page: PageNumber): boolean {
    if (page === this.#marked) return true;
    if (++this.#steps === this.#limit) {
      this.#marked = page;
      this.#steps = 0;
      this.#limit *= 2;
    }
    return false;
  }
}
