import { MAX_REPLY_BYTES, replyTooLong } from '../../commands/syntax/errors.ts';
import { readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { REPLY_COPIES } from '../../lib/copy-factors.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import { fail } from '../errors.ts';
import type { IndexStatistics } from '../index/index-statistics.ts';
import type { MemoryAccount } from '../memory-account.ts';
import type { Definition } from '../schema/catalog.ts';
import { decodeValue, encodeValue, isList, type Value } from '../value.ts';
import type { VectorSpec } from '../vector/vector-spec.ts';

/*
 * One shard's part of a result is a list of chunks, and so are the joined parts of several shards:
 *
 *     chunk    `{`, and the rest of a `PartHeader` in JSON: starts a part
 *              or values, as `encodeValue` writes them
 */

export interface PartHeader {
  /** As in `DefinedIndex`. Parts belong together only if they agree on it. */
  readonly fingerprint: string;
  /** Below 1 while the index is being built. A query then has no values. */
  readonly progress: number;
  /** The number of matches. */
  readonly total?: number;
  /** How many hits at the start were left out. */
  readonly skipped?: number;
  readonly knn?: { readonly k: number; readonly as: string } | undefined;
  /** The highest score of all matches, if the scorer needs it. */
  readonly bestScore?: number | undefined;
  /** As `Retrieval.metricIn`. */
  readonly metric?: VectorSpec['metric'] | undefined;
  readonly warning?: string | undefined;
  readonly info?: IndexStatus;
}

export interface IndexStatus {
  readonly definition: Definition;
  readonly counts: Readonly<
    Record<'documents' | 'terms' | 'postings' | 'bytes' | 'vectorBytes' | 'backlog' | 'rejections', number>
  >;
  readonly lastRejection: readonly [problem: string, key: string];
  readonly statistics: Pick<IndexStatistics, 'uses' | 'dialects' | 'fieldRejections'>;
  readonly isOutOfMemory?: boolean;
}

export interface Part extends PartHeader {
  readonly chunks: Buffer[];
}

/** Stands in for the parts of a query that has not run, under `search-on-oom return`. */
export const SKIPPED_PART: Part = {
  fingerprint: '',
  progress: 1,
  total: 0,
  warning: 'Coordinator failed to execute the query due to insufficient memory',
  chunks: [],
};

/** A name or value in a decoded row, without its characters. */
const DECODED_BYTES = 64;

const HEADER_START = 0x7b;
const CHUNK_BYTES = 256 << 10;
const FIRST_CAPACITY = 2_048;

export class PartWriter {
  readonly #chunks: Buffer[];
  readonly #memory: MemoryAccount;
  readonly #pace: Pace;
  #out = new ByteWriter(FIRST_CAPACITY, true);
  #bytes = 0;

  constructor(header: PartHeader, memory: MemoryAccount, pace: Pace) {
    this.#chunks = [Buffer.from(JSON.stringify(header))];
    this.#memory = memory;
    this.#pace = pace;
  }

  /** @returns whether the caller should yield. @throws CommandError if the part is too long. */
  add(value: Value): boolean {
    const before = this.#out.length;
    encodeValue(this.#out, value);
    const added = this.#out.length - before;
    this.#bytes += added;
    if (this.#bytes > MAX_REPLY_BYTES) fail(replyTooLong(MAX_REPLY_BYTES, this.#bytes));
    this.#memory.hold(REPLY_COPIES * added, 'external');
    if (this.#out.length >= CHUNK_BYTES) {
      this.#chunks.push(this.#out.view());
      this.#out = new ByteWriter(CHUNK_BYTES + CHUNK_BYTES / 8, true);
    }
    return this.#pace.spend(2 * COST.lookup + 2 * added);
  }

  finish(): readonly Buffer[] {
    return [...this.#chunks, this.#out.view()];
  }
}

export function decodeParts(chunks: readonly Buffer[]): readonly Part[] {
  const parts: Part[] = [];
  for (const chunk of chunks)
    if (chunk[0] === HEADER_START) parts.push({ ...(JSON.parse(chunk.toString()) as PartHeader), chunks: [] });
    else parts.at(-1)!.chunks.push(chunk);
  return parts;
}

export function* valuesOfPart({ chunks }: Part, memory: MemoryAccount, pace: Pace): Generator<Value, undefined> {
  for (const chunk of chunks)
    for (const input = readerOf(chunk); input.remaining > 0;) {
      const { remaining } = input;
      const value = decodeValue(input);
      pace.add(remaining - input.remaining);
      const heapBytes = remaining - input.remaining + (isList(value) ? DECODED_BYTES * value.length : 0);
      memory.hold(heapBytes);
      yield value;
      memory.hold(-heapBytes);
    }
}
