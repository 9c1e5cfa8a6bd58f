import { MalformedMessageError } from '../../lib/byte-reader.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { CollectionType } from '../../types/collections/open-collection.ts';
import type { PageNumber } from '../../types/collections/pages/page-memory.ts';
import { type StoredElement, StoredElements, type StoredPages } from '../../types/collections/stored-elements.ts';
import { unixMsOf } from '../../types/dataset/deadline-times.ts';
import type { DatasetTime } from '../../types/dataset/execution-context.ts';

/**
 * An element as command arguments: a list item, a set member, field and value, or score and member. A field that
 * expires has a third argument: the time in Unix milliseconds. A stream element is
 * a key and value of the stream's sorted map (`types/streams/stream-keys.ts`).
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

/** First byte of a page with one large key or value. */
const LARGE_TAG = 0;

/** A collection as a strong keyspace stores it. */
export class StoredCollection implements BackupCollection {
  readonly type: CollectionType;
  readonly #elements: StoredElements;
  readonly #time: DatasetTime;

  /**
   * @param value the value of the key's record.
   * @param time that of the replica's last applied entry.
   */
  constructor(type: CollectionType, value: Buffer, pageAt: PageSource, time: DatasetTime) {
    this.#time = time;
    this.type = type;
    this.#elements = new StoredElements(type, value, checkedPages(pageAt));
  }

  /**
   * Yields the elements in order, one leaf at a time, since a collection may not fit in memory.
   *
   * @throws BrokenCollectionError
   */
  *read(): Generator<ElementArgs> {
    try {
      for (const element of this.#elements.read()) yield this.#argsOf(element);
    } catch (error) {
      throw error instanceof MalformedMessageError ? new BrokenCollectionError(error.message) : error;
    }
  }

  #argsOf({ name, value, number }: StoredElement): ElementArgs {
    if (this.type === 'zset') return [scoreText(number), name];
    if (this.type !== 'hash' && this.type !== 'stream') return [name];
    return number === NEVER ? [name, value] : [name, value, String(unixMsOf(number, this.#time))];
  }
}

function checkedPages(pageAt: PageSource): StoredPages {
  const contentOf = (page: PageNumber): Buffer => {
    const content = pageAt(page);
    if (content === undefined) throw new BrokenCollectionError(`page ${page} is damaged or missing`);
    return Buffer.from(content.buffer, content.byteOffset, content.length);
  };
  return {
    leaf: contentOf,
    large(page) {
      const content = contentOf(page);
      if (content[0] !== LARGE_TAG) throw new BrokenCollectionError(`page ${page} is not a large element`);
      return content.subarray(1);
    },
  };
}

/** Formats a score as a `ZADD` argument. */
export function scoreText(score: number): string {
  return Number.isFinite(score) ? String(score) : score > 0 ? 'inf' : '-inf';
}
