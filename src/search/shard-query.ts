import type { Steps } from '../lib/steps.ts';
import { sum } from '../lib/sum.ts';
import { type SlotRange, slotFilter } from '../protocol/redis/slots.ts';
import { dueBy } from '../types/dataset/deadline-times.ts';
import { AggregateRequest } from './aggregate/aggregate-request.ts';
import { heapBytesOfCommand } from './arguments.ts';
import { fail, OUT_OF_MEMORY } from './errors.ts';
import { HybridRequest } from './hybrid/hybrid-request.ts';
import type { IndexContent } from './index/index-content.ts';
import type { DefinedIndex } from './index/index-set.ts';
import type { MemoryAccount } from './memory-account.ts';
import type { Retrieval } from './query/options.ts';
import { SearchRequest } from './query/search-request.ts';
import { anyTerm } from './query/term-matcher.ts';
import { type IndexStatus, PartWriter } from './results/part.ts';
import { type IndexView, retrieve } from './retrieve.ts';
import { withTimeout } from './timeout.ts';

export interface IndexRead {
  /** `FT.SEARCH`, `FT.AGGREGATE`, `FT.HYBRID`, `FT.TAGVALS` or `FT.INFO`. */
  readonly args: readonly string[];
  /** The slots to answer for; undefined for all. While slots move, a shard also has keys of others. */
  readonly slots: readonly SlotRange[] | undefined;
  readonly memory: MemoryAccount;
  /** Steps that build and refresh the index first, unless the caller has done so. The timeout includes them. */
  readonly preparation?: Steps<void>;
  mayBuild(): boolean;
  /** Whether the build can go on after evictions, and the caller would ask again. */
  canEvict(): boolean;
  /** Whether the keyspace is above `maxmemory`, and eviction cannot help. */
  isFull(): boolean;
  monotonicMs(): number;
}

/**
 * Answers a read on one replica. Nothing else may change the index between the steps.
 *
 * @returns the chunks of its part of the result.
 */
export function readIndex(defined: IndexView, read: IndexRead): Steps<readonly Buffer[]> {
  read.memory.hold(heapBytesOfCommand(read.args));
  const command = read.args[0]!.toLowerCase();
  const queries = queriesOf(command, read.args);
  const options = queries?.[0]?.options;
  if (options && options.settings['search-on-oom'] !== 'ignore' && read.isFull()) fail(OUT_OF_MEMORY);
  return withTimeout(answer(defined, read, queries ?? command), options?.timeoutMs, read.monotonicMs);
}

/** Each yields a part, and all must see the same state. Undefined for a command that is no query. */
export function queriesOf(command: string, args: readonly string[]): readonly Retrieval[] | undefined {
  if (command === 'ft.search') return [new SearchRequest(args)];
  if (command === 'ft.aggregate') return [new AggregateRequest(args)];
  if (command !== 'ft.hybrid') return undefined;
  const { text, vector } = new HybridRequest(args);
  return [text, vector];
}

function* answer(
  defined: IndexView,
  read: IndexRead,
  request: readonly Retrieval[] | string,
): Steps<readonly Buffer[]> {
  const { index, fingerprint } = defined;
  const { content, dataset, statistics } = index;
  yield* read.preparation ?? [];
  if (index.failure !== undefined) fail(`ERR the index has failed on this node: ${index.failure}`);
  // As for a single key, only the log may decide that a document has expired.
  const { local } = dataset.context;
  if (local !== undefined && !index.isBuilding && index.hasExpiredBy(dueBy(local.nowMs, index.dataset.context.time))) {
    defined.snapshot.hasReadExpiring = true;
    return [];
  }

  const isVisible = read.slots && visibilityIn(content, read.slots);
  const header = { fingerprint, progress: index.progress };
  const isOutOfMemory = index.isBuilding && !read.mayBuild() && !read.canEvict();
  // A query that waits for the build asks again.
  if (request === 'ft.info' || !index.isBuilding) statistics.uses++;
  if (request === 'ft.info') {
    const info = { ...(yield* statusOf(defined, isVisible)), isOutOfMemory };
    return new PartWriter({ ...header, info }, read.memory, content.pace).finish();
  }
  if (!index.isBuilding && typeof request !== 'string') {
    const chunks: Buffer[] = [];
    for (const query of request) chunks.push(...(yield* retrieve(defined, query, isVisible, read.memory)));
    statistics.dialects |= 1 << request[0]!.options.dialect;
    return chunks;
  }
  const part = new PartWriter(header, read.memory, content.pace);
  if (!index.isBuilding) yield* listTags(content, read.args[2]!, isVisible, part);
  else if (isOutOfMemory) fail('OOM the index cannot be completed: raise maxmemory, delete keys or drop an index');
  return part.finish();
}

type Visibility = ((id: number) => boolean) | undefined;

function visibilityIn({ documents }: IndexContent, slots: readonly SlotRange[]): Visibility {
  const isWanted = slotFilter(slots);
  return id => isWanted(documents.slots.get(id));
}

function* statusOf(
  { definition, index: { content, statistics, bytes } }: DefinedIndex,
  isVisible: Visibility,
): Steps<IndexStatus> {
  const { documents, pace, tags, text } = content;
  const { rejections, ...others } = statistics;
  const counts = {
    documents: isVisible ? yield* documents.count(isVisible, pace) : documents.size,
    terms: text.terms.termCount,
    postings: sum([text.terms, ...tags.values(), ...content.numbers.values()].map(({ postingCount }) => postingCount)),
    bytes,
    vectorBytes: content.sumOfVectors('bytes'),
    backlog: content.sumOfVectors('backlog'),
    rejections: rejections.count,
  };
  return { definition, counts, lastRejection: [rejections.problem, rejections.key], statistics: others };
}

function* listTags(content: IndexContent, name: string, isVisible: Visibility, part: PartWriter): Steps<void> {
  const tags =
    content.tags.get(content.schema.field(name) ?? fail('SEARCH_ATTR_BAD No such field')) ??
    fail('SEARCH_ATTR_BAD Not a tag field');
  for (const [tag, id] of tags.terms('')) {
    const isUsed = isVisible === undefined || (yield* anyTerm(content, tags, [id]).select(undefined)).some(isVisible);
    if (isUsed && part.add(tag)) yield;
  }
}
