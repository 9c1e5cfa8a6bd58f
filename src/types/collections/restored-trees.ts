import { NumberList } from '../../lib/chunked-array.ts';
import { Blobs } from '../../storage/allocator/blobs.ts';
import { Slab } from '../../storage/allocator/slab.ts';
import { isModuleType } from '../../storage/records/value-type.ts';
import { ENCODINGS } from './encodings.ts';
import { EXPIRING_HASH_ENCODINGS } from './field-expiry/open-expiring-hash.ts';
import { type CollectionType, hasDeadlines, rootsIn } from './open-collection.ts';
import type { PageNumber } from './pages/page-memory.ts';

const ALL_ENCODINGS = [...Object.values(ENCODINGS), EXPIRING_HASH_ENCODINGS];

interface RestoredTree {
  readonly key: Buffer;
  readonly encodings: (typeof ALL_ENCODINGS)[number];
  readonly roots: readonly PageNumber[];
}

/** The loaded records whose trees have yet to be rebuilt, outside the JavaScript heap. */
export class RestoredTrees {
  readonly #blobs = new Blobs(new Slab());
  /** Each is: index of the encodings u8 · length of the value u8 · value · key. */
  readonly #records = new NumberList();

  add(key: Buffer, type: CollectionType, value: Uint8Array): void {
    const encodings = hasDeadlines(value) ? EXPIRING_HASH_ENCODINGS : ENCODINGS[isModuleType(type) ? 'list' : type];
    const header = Uint8Array.of(ALL_ENCODINGS.indexOf(encodings), value.length);
    this.#records.push(this.#blobs.copy(Buffer.concat([header, value, key])));
  }

  /** Yields the trees and frees them. A key is valid until the next tree. */
  *drain(): Generator<RestoredTree> {
    for (let i = 0; i < this.#records.length; i++) {
      const record = this.#blobs.view(this.#records.at(i));
      const keyAt = 2 + record[1]!;
      const roots = rootsIn(record.subarray(2, keyAt));
      yield { key: record.subarray(keyAt), encodings: ALL_ENCODINGS[record[0]!]!, roots };
      this.#blobs.free(this.#records.at(i));
      this.#blobs.slab.releaseSpares();
    }
    this.#blobs.clear();
  }
}
