import { type ByteReader, MalformedMessageError, readerOf } from '../../../lib/byte-reader.ts';
import { knownVersion, SINCE } from '../../../protocol/redis/log-version.ts';
import { readLibrary } from '../../../scripting/functions/libraries.ts';
import { readScript } from '../../../scripting/scripts/script-cache.ts';
import type { PageNumber } from '../../../types/collections/pages/page-memory.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { ONLY_FIRST_DATABASE, readPlacements, readPosition } from '../../machine/placements.ts';
import type { Replica } from '../../machine/replica.ts';
import { DATASET, FrameAssembler, PAGES } from './frames.ts';

/** @param position the dataset's, in `Databases.all`. */
type OnPage = (position: number, page: PageNumber, content: Uint8Array) => void;

/**
 * Snapshot installation (Raft's InstallSnapshot): decodes the chunks of a `SnapshotEncoder` into an empty replica.
 * Afterwards the trees of large collections must still be rebuilt (`Collections.openSome`).
 */
export class SnapshotInstaller {
  readonly #replica: Replica;
  readonly #onPage: OnPage;
  readonly #frames = new FrameAssembler();
  #hasBegun = false;
  /** The position of the dataset that the frames belong to. */
  #position = 0;

  /** @param onPage called for each page of a large collection. */
  constructor(replica: Replica, onPage: OnPage) {
    this.#replica = replica;
    this.#onPage = onPage;
  }

  /** @throws MalformedMessageError */
  add(chunk: Uint8Array): void {
    for (const frame of this.#frames.add(chunk)) this.#readFrame(readerOf(frame));
  }

  #readFrame(input: ByteReader): void {
    if (!this.#hasBegun) {
      this.#hasBegun = true;
      this.#readHeader(input);
      return;
    }
    const slot = input.u16();
    if (slot === DATASET) {
      this.#position = readPosition(input);
      return;
    }
    if (slot === PAGES) return this.#readPages(input);
    this.#dataset.recordRemoval(slot, input.f64());
    while (input.remaining > 0) {
      const key = input.bytes();
      const type = this.#dataset.types.typeAt(this.#replica.expiresByLog ? input.u8() : 0);
      const record = { type, version: input.f64(), expiryAtMs: input.f64(), value: input.bytes() };
      this.#dataset.restore(slot, key, record);
    }
  }

  get #dataset(): Dataset {
    const dataset = this.#replica.databases.all[this.#position];
    if (dataset === undefined) throw new MalformedMessageError(`The snapshot has no dataset ${this.#position}`);
    return dataset;
  }

  #readPages(input: ByteReader): void {
    while (input.remaining > 0) {
      const page = input.u32();
      const content = input.bytes();
      this.#dataset.collections.pages.restore(page, content);
      this.#onPage(this.#position, page, content);
    }
  }

  #readHeader(input: ByteReader): void {
    const first = input.f64();
    // A snapshot of log version 1 begins with its number of changes, which is never negative.
    const isFirstVersion = first >= 0;
    const logVersion = isFirstVersion ? 1 : knownVersion(1 - first);
    const [offsetMs, digest] = isFirstVersion ? [0, 0] : [input.f64(), input.u32()];
    if (!isFirstVersion) this.#readLibraries(input);
    const placements = logVersion >= SINCE.databases ? readPlacements(input) : ONLY_FIRST_DATABASE;
    const version = isFirstVersion ? first : input.f64();
    const ms = input.f64();
    const highestUnixMs = logVersion >= SINCE.absoluteDeadlines ? input.f64() : undefined;
    this.#replica.restore({ version, time: { ms, offsetMs, highestUnixMs }, logVersion, digest, placements });
    while (input.remaining > 0) this.#readScript(input);
  }

  #readLibraries(input: ByteReader): void {
    const { libraries } = this.#replica;
    for (let left = input.u32(); left > 0; left--) {
      const library = readLibrary(input);
      libraries.restore(library);
      libraries.unsaved.add(library.name);
    }
  }

  #readScript(input: ByteReader): void {
    const { scripts } = this.#replica;
    const sha = input.text();
    scripts.restore(sha, readScript(input));
    scripts.unsaved.add(sha);
  }
}
