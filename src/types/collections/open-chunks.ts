import type { ByteRange } from '../../lib/byte-range.ts';
import { MODULE_TYPE_NAMES, type ModuleTypeName } from '../../storage/records/value-type.ts';
import { type Encodings, LIST_ENCODINGS } from './encodings.ts';
import type { Chunks, List, Splice } from './interfaces.ts';
import { type CollectionHost, OpenCollection } from './open-collection.ts';
import { packedBytes } from './packed/packed-elements.ts';

const ENCODINGS = new Map<ModuleTypeName, Encodings<List>>(
  MODULE_TYPE_NAMES.map(type => [type, { ...LIST_ENCODINGS, type }]),
);

/** Writing this many bytes costs as much as visiting an element. */
const BYTES_PER_VISIT = 100;

/** The value of a module type (`commands/module-types.ts`), which is stored like a list. */
export class OpenChunks implements Chunks {
  readonly type: ModuleTypeName;
  readonly collection: OpenCollection<List>;
  readonly #host: CollectionHost;

  constructor(key: Buffer, value: ByteRange | undefined, type: ModuleTypeName, host: CollectionHost) {
    this.type = type;
    this.collection = new OpenCollection(this, key, value, ENCODINGS.get(type)!, host);
    this.#host = host;
  }

  get size(): number {
    return this.collection.encoded.size;
  }

  at(position: number): Buffer | undefined {
    return this.collection.encoded.at(position);
  }

  visit(from: number, count: number, each: (chunk: Buffer) => void): void {
    this.collection.willVisit(from, count);
    this.collection.encoded.visit(from, count, each);
  }

  insert(position: number, chunk: Uint8Array): void {
    this.splice([{ position, removed: 0, added: [chunk] }]);
  }

  splice(splices: readonly Splice[]): void {
    const { collection } = this;
    let bytes = 0;
    for (const { added } of splices) for (const chunk of added) bytes += packedBytes(chunk.length);
    this.#host.visiting(Math.ceil(bytes / BYTES_PER_VISIT));
    const first = splices[0]!;
    collection.convertIfNeeded(bytes - (first.removed > 0 ? this.at(first.position)!.length : 0));
    const list = collection.encoded;
    for (const { position, removed, added } of splices) {
      if (removed > added.length) list.remove(position + added.length, removed - added.length);
      for (let i = 0; i < added.length; i++) {
        if (i < removed) list.set(position + i, added[i]!);
        else list.insert(position + i, added[i]!);
        collection.markChanged(added[i]!);
      }
    }
  }
}
