import { LARGE_BYTES } from '../../../engine-host/record-table.ts';
import { MalformedMessageError } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { Bitmap, NumberList } from '../../../lib/chunked-array.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { DiskFailure, TableDisk } from '../../../lib/ports/disk.ts';
import { PER_TASK } from '../../../lib/time-slices.ts';
import type { PageNumber } from '../../../types/collections/pages/page-memory.ts';
import type { PageTable } from '../../../types/collections/pages/page-table.ts';
import type { DatasetPrefix } from './dataset-ids.ts';

/** Pages written per time slice: about 5 ms. */
const PAGES_PER_SLICE = 4 * PER_TASK.records;

/**
 * Backpressure for early writes. They delay the flushes that clients wait for, and the disk stops flushing altogether
 * at a backlog of 128 MiB.
 */
const MAX_PENDING_BYTES = 8 << 20;
const MAX_BACKLOG_BYTES = 64 << 20;

/** Offsets in a disk key. */
const PAGE_AT = 2;
const LOCATION_AT = 6;
const KEY_BYTES = 7;

const ENTRY_BYTES = 8;

type Location = 0 | 1;

/**
 * The pages of large collections on disk:
 *
 *     key      table u8 · dataset id u8 · page number u32 · location u8
 *     value    index of the log entry f64 · the page, as `PageTable` encodes it
 *
 * After a crash the disk must hold the state after some entry. But an entry may change a million pages, too many for
 * one time slice or one disk batch. This is solved by shadow paging: each page has two locations. Most pages of such an
 * entry are written early, each to its unused location, and become valid when the persisted state includes that entry.
 * The old locations are then deleted gradually. If recovery finds both locations of a page, it takes the later one that
 * the state includes.
 */
export class StoredPages {
  readonly #disk: TableDisk;
  readonly #from: Buffer;
  readonly #to: Buffer;
  /** The current location of each page. */
  readonly #locations = new Bitmap();
  /** Pages that were written or freed early, by entries that the persisted state does not include yet. */
  #early = new NumberList();
  /** Pages whose old location has yet to be deleted; both locations if the page was freed. */
  #outdated = new NumberList();
  /** The last entry that the persisted state includes. */
  #entry = 0;
  readonly #out = new ByteWriter();
  readonly #key = Buffer.alloc(KEY_BYTES);

  constructor(disk: TableDisk, [table, id]: DatasetPrefix) {
    this.#disk = disk;
    this.#from = Buffer.of(table, id);
    this.#to = Buffer.of(table, id + 1);
    this.#key.set(this.#from);
  }

  /** Whether `putEarly` should wait for the disk. */
  get isBehind(): boolean {
    return this.#disk.pendingBytes > MAX_PENDING_BYTES || this.#disk.backlogBytes > MAX_BACKLOG_BYTES;
  }

  /** Whether too many pages are dirty to be written together with the state. */
  hasMany(pages: PageTable): boolean {
    return pages.changedCount > PAGES_PER_SLICE;
  }

  /** Writes some dirty pages. @param entry the last applied entry. No other may be applied before `put`. */
  putEarly(pages: PageTable, entry: number): void {
    // First clear the locations that these pages are about to use.
    if (this.#outdated.length > 0) return this.#removeOutdated(pages);
    pages.takeChanged((page, content, tail) => {
      this.#early.push(page);
      if (content === undefined) return;
      this.#locations.toggle(page);
      this.#write(page, entry, content, tail);
    }, PAGES_PER_SLICE);
  }

  /** Writes the remaining dirty pages. The caller puts the state that includes the entry into the same batch. */
  put(pages: PageTable, entry: number): void {
    this.#entry = entry;
    this.#putChanged(pages, Number.POSITIVE_INFINITY);
    if (this.#early.length === 0) return;
    this.#outdated = this.#early;
    this.#early = new NumberList();
  }

  /** One step of deleting obsolete pages. Call this only when all applied entries have been written. */
  compact(pages: PageTable): void {
    if (this.#outdated.length > 0) this.#removeOutdated(pages);
    // Pages of deleted collections are freed between entries.
    else this.#putChanged(pages, PAGES_PER_SLICE);
  }

  /** @param content must never change again. */
  putIncoming(page: PageNumber, content: Uint8Array): void {
    this.#write(page, 0, NO_BYTES, content);
  }

  clear(): void {
    this.#disk.deleteRange(this.#from, this.#to);
    this.#locations.clear();
    this.#early = new NumberList();
    this.#outdated = new NumberList();
  }

  /**
   * Loads the pages, skipping damaged ones. Their collections fail later, when their trees are rebuilt.
   *
   * @param entry the last entry that the persisted state includes.
   */
  restore(pages: PageTable, entry: number, done: (failure: DiskFailure | undefined) => void): void {
    this.#entry = entry;
    const last = { page: 0, entry: 0, isDamaged: false };
    this.#disk.scan(this.#from, this.#to, {
      entry: ({ key, value }) => {
        const page = key.readUInt32BE(PAGE_AT);
        const location = key[LOCATION_AT] === 0 ? 0 : 1;
        const writtenBy = value.readDoubleBE();
        const isSecond = page === last.page;
        if (writtenBy > entry || (isSecond && writtenBy < last.entry)) return this.#disk.delete(key);
        // The damaged location may have been the newer one.
        if (isSecond && last.isDamaged) return this.#disk.delete(key);
        if (isSecond) this.#disk.delete(this.#keyOf(page, 0));
        Object.assign(last, { page, entry: writtenBy, isDamaged: false });
        if (this.#locations.get(page) !== location) this.#locations.toggle(page);
        restorePage(pages, page, value.subarray(ENTRY_BYTES));
      },
      damaged: key => {
        this.#disk.delete(key);
        const page = key.length === KEY_BYTES ? Buffer.from(key).readUInt32BE(PAGE_AT) : 0;
        if (page === last.page && pages.memory.kindOf(page) !== undefined) pages.free(page);
        Object.assign(last, { page, entry: 0, isDamaged: true });
      },
      end: done,
    });
  }

  #putChanged(pages: PageTable, most: number): void {
    pages.takeChanged((page, content, tail) => {
      if (content === undefined) this.#disk.delete(this.#keyOf(page, this.#locations.get(page)));
      else this.#write(page, this.#entry, content, tail);
    }, most);
  }

  #write(page: PageNumber, entry: number, content: Uint8Array, tail?: Uint8Array): void {
    const out = this.#out;
    out.reset();
    out.f64(entry);
    out.raw(content);
    const key = this.#keyOf(page, this.#locations.get(page));
    if (tail !== undefined && tail.length >= LARGE_BYTES) return this.#disk.put(key, out.view(), tail);
    if (tail !== undefined) out.raw(tail);
    this.#disk.put(key, out.view());
  }

  #removeOutdated(pages: PageTable): void {
    for (const page of this.#outdated.take(PAGES_PER_SLICE)) {
      const location = this.#locations.get(page);
      this.#disk.delete(this.#keyOf(page, location === 0 ? 1 : 0));
      if (pages.isGone(page)) this.#disk.delete(this.#keyOf(page, location));
    }
  }

  /** Valid until the next call. */
  #keyOf(page: PageNumber, location: Location): Buffer {
    const key = this.#key;
    key.writeUInt32BE(page, PAGE_AT);
    key[LOCATION_AT] = location;
    return key;
  }
}

/** The disk keys of a page's two locations. */
export function keysOfPage(prefix: DatasetPrefix, page: PageNumber): readonly Buffer[] {
  return [0, 1].map(location => {
    const key = Buffer.of(...prefix, 0, 0, 0, 0, location);
    key.writeUInt32BE(page, PAGE_AT);
    return key;
  });
}

/**
 * @param values the contents of a page's locations.
 * @param entry the last entry that the state includes.
 * @returns the page as it was after that entry; undefined if it did not exist.
 */
export function pageAfter(entry: number, values: readonly (Uint8Array | undefined)[]): Uint8Array | undefined {
  let [latest, page]: [number, Uint8Array | undefined] = [-1, undefined];
  for (const value of values) {
    const writtenBy = value === undefined ? -1 : Buffer.from(value.buffer, value.byteOffset).readDoubleBE();
    if (writtenBy <= latest || writtenBy > entry) continue;
    latest = writtenBy;
    page = value!.subarray(ENTRY_BYTES);
  }
  return page;
}

function restorePage(pages: PageTable, page: PageNumber, content: Buffer): void {
  try {
    pages.restore(page, content);
  } catch (error) {
    if (!(error instanceof MalformedMessageError)) throw error;
  }
}
