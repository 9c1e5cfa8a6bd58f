import { writeData } from '../commands/syntax/reply-map.ts';
import { concatInSlices } from '../lib/concat-in-slices.ts';
import type { Steps } from '../lib/steps.ts';
import { totalLength } from '../lib/sum.ts';
import { COST, Pace } from '../lib/time-slices.ts';
import { NEWEST_VERSION, SINCE } from '../protocol/redis/log-version.ts';
import { CommandError } from '../protocol/resp/command-error.ts';
import type { ReplyWriter } from '../protocol/resp/reply-writer.ts';
import { AggregateRequest } from './aggregate/aggregate-request.ts';
import type { Cursor, Cursors } from './aggregate/cursors.ts';
import { Pipeline } from './aggregate/pipeline.ts';
import type { ReducerPorts } from './aggregate/reducers.ts';
import { Arguments, decodeArguments, heapBytesOfCommand, parseCount } from './arguments.ts';
import { fail, OUT_OF_MEMORY, unsupported } from './errors.ts';
import { fuse, hybridWarningsOf } from './hybrid/fusion.ts';
import { HybridRequest } from './hybrid/hybrid-request.ts';
import type { MemoryAccount } from './memory-account.ts';
import type { QueryOptions } from './query/options.ts';
import { SearchRequest } from './query/search-request.ts';
import { splitSettings } from './query-settings.ts';
import { writeInfo } from './results/info-reply.ts';
import { merged } from './results/merge.ts';
import { decodeParts, type Part, SKIPPED_PART, valuesOfPart } from './results/part.ts';
import { writeElements, writeHits, writeHybrid, writeRows } from './results/replies.ts';
import {
  DEFINE_INDEX,
  DELETE_DOCUMENTS,
  LIST_INDEXES,
  READ_INDEX,
  RESOLVE_INDEX,
  type ShardOperation,
} from './shard-operations.ts';
import { DEFAULT_TIMEOUT_MS, TIMED_OUT, withTimeout } from './timeout.ts';
import { compareValues, heapBytesOf, type Value } from './value.ts';

/** Like `Steps`, and may also yield something to wait for. */
// biome-ignore lint/suspicious/noConfusingVoidType: it is what `Steps` yield.
export type Waiting<Wait, T> = Generator<Wait | void, T, void>;

export interface CoordinatorPorts<Wait> extends ReducerPorts {
  /**
   * @param operands by default the client's command.
   * @returns the joined replies of the shards.
   * @throws CommandError if any has failed.
   */
  ask(operation: ShardOperation, operands?: readonly string[]): Waiting<Wait, readonly Buffer[]>;
  /** What to yield before the shards are asked again. */
  readonly delay: Wait;
  /** Undefined in a transaction. */
  readonly cursors: { readonly all: Cursors; readonly owner: string } | undefined;
  /** In a transaction, that of its entry. */
  readonly logVersion?: number;
  monotonicMs(): number;
}

/** Runs one `FT.*` command: it asks the shards, and merges their parts into the reply. */
export class Coordinator<Wait> {
  readonly #args: readonly string[];
  readonly #reply: ReplyWriter;
  readonly #ports: CoordinatorPorts<Wait>;
  /** The memory of the cursor that this command has opened or taken, until the cursor is put back. */
  #cursorMemory: MemoryAccount | undefined;

  constructor(args: readonly string[], reply: ReplyWriter, ports: CoordinatorPorts<Wait>) {
    this.#args = args;
    this.#reply = reply;
    this.#ports = ports;
  }

  /** @throws CommandError, possibly after a part of the reply. The caller releases `ports.memory`. */
  *run(): Waiting<Wait, void> {
    const { ask } = this.#ports;
    try {
      switch (this.#args[0]!.toLowerCase()) {
        case 'ft.search':
          return yield* this.#search(new SearchRequest(this.#args));
        case 'ft.aggregate':
          return yield* this.#aggregate(new AggregateRequest(this.#args));
        case 'ft.hybrid':
          return yield* this.#hybrid(new HybridRequest(this.#args));
        case 'ft.cursor':
          return yield* this.#continueCursor(new Arguments(this.#args, 1));
        case 'ft.tagvals':
          return yield* this.#listTags();
        case 'ft.info':
          return yield* this.#describe();
        case 'ft._list':
          return writeData(this.#reply, new Set(yield* ask(LIST_INDEXES)));
        case 'ft.dropindex':
          return yield* this.#drop(this.#hasFlag('DD'));
        case 'ft.drop':
          return yield* this.#drop(!this.#hasFlag('KEEPDOCS', '_FORCEKEEPDOCS'));
      }
      const [refusal] = yield* ask(DEFINE_INDEX);
      if (refusal === undefined) this.#reply.ok();
      else this.#reply.bulk(refusal);
    } finally {
      this.#cursorMemory?.release();
    }
  }

  /** Parses the only option of a command, which follows the index's name. */
  #hasFlag(...spellings: readonly string[]): boolean {
    const args = new Arguments(this.#args, 2);
    // Older versions of redis-py send an empty argument instead of none.
    const isGiven = Boolean(args.accept(...spellings, ''));
    if ((this.#ports.logVersion ?? NEWEST_VERSION) < SINCE.searchSyntax) args.end();
    if (this.#args.length > 3) fail(`ERR wrong number of arguments for '${this.#args[0]!.toLowerCase()}' command`);
    return args.hasMore ? fail(`SEARCH_ARG_UNRECOGNIZED Unknown argument \`${args.text()}\``) : isGiven;
  }

  *#drop(deletesDocuments: boolean): Waiting<Wait, void> {
    const command = ['ft.dropindex', this.#args[1]!];
    if (deletesDocuments) yield* this.#dropWithDocuments(command);
    else yield* this.#ports.ask(DEFINE_INDEX, command);
    this.#reply.ok();
  }

  /** The root shard decides what is deleted. Another shard may still have an old index or alias of that name. */
  *#dropWithDocuments(command: readonly string[]): Waiting<Wait, void> {
    const { ask } = this.#ports;
    const [name, ...definition] = decodeArguments(yield* ask(RESOLVE_INDEX, command));
    yield* ask(DELETE_DOCUMENTS, definition);
    try {
      // Another client may have dropped the index meanwhile.
      yield* ask(DEFINE_INDEX, ['ft._replay', 'ft.dropindex', name!]);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      throw new CommandError(`INDETERMINATE the documents were deleted, but the index may remain: ${error.message}`);
    }
  }

  /**
   * Asks until all shards have the same definition, and have built the index. A build always ends or fails, so only an
   * explicit `TIMEOUT` limits the wait for it.
   */
  *#gather(timeoutMs: number | undefined): Waiting<Wait, readonly Part[]> {
    const { ask, memory, delay, monotonicMs } = this.#ports;
    const startMs = monotonicMs();
    memory.hold(heapBytesOfCommand(this.#args));
    for (let agreedMs = startMs; ; yield delay) {
      const chunks = yield* ask(READ_INDEX);
      const parts = decodeParts(chunks);
      const progress = Math.min(...parts.map(part => (part.info === undefined ? part.progress : 1)));
      const doAgree = parts.every(({ fingerprint }) => fingerprint === parts[0]!.fingerprint);
      if (doAgree && progress === 1) {
        memory.hold(totalLength(chunks), 'external');
        return parts;
      }
      if (doAgree) agreedMs = monotonicMs();
      else if (monotonicMs() - agreedMs > DEFAULT_TIMEOUT_MS)
        fail('UNAVAILABLE a change of the index has not reached all shards');
      if (timeoutMs !== undefined && monotonicMs() - startMs > timeoutMs)
        fail(`${TIMED_OUT}: the index is ${Math.floor(100 * progress)}% built`);
    }
  }

  /** Like `#gather`, for a query. @param subqueries the number of parts that a shard returns. */
  *#gatherHits({ maxWaitMs, settings }: QueryOptions, subqueries = 1): Waiting<Wait, readonly Part[]> {
    try {
      return yield* this.#gather(maxWaitMs);
    } catch (error) {
      const isOutOfMemory = error instanceof CommandError && error.message === OUT_OF_MEMORY;
      if (!isOutOfMemory || settings['search-on-oom'] !== 'return') throw error;
      return new Array<Part>(subqueries).fill(SKIPPED_PART);
    }
  }

  *#describe(): Waiting<Wait, void> {
    const [, settings] = splitSettings(this.#args);
    const parts = yield* this.#gather(undefined);
    writeInfo(this.#reply, parts, this.#ports.cursors?.all, settings['search-index-cursor-limit']);
  }

  *#search(request: SearchRequest): Waiting<Wait, void> {
    yield* writeHits(this.#reply, request, yield* this.#gatherHits(request.options), this.#ports.memory);
  }

  *#aggregate(request: AggregateRequest): Waiting<Wait, void> {
    const { timeoutMs, settings } = request.options;
    const cursor = request.cursor && { ...request.cursor, owner: this.#cursors.owner, timeoutMs };
    const { memory, random, monotonicMs } = this.#ports;
    memory.hold(request.heapBytes);
    const parts = yield* this.#gatherHits(request.options);
    if (cursor !== undefined)
      return yield* this.#openCursor(request, parts, { ...cursor, index: parts[0]!.fingerprint });
    const pipeline = new Pipeline(request, parts, { memory, random });
    yield* withTimeout(
      writeRows(this.#reply, pipeline, settings['search-max-aggregate-results'], memory),
      timeoutMs,
      monotonicMs,
    );
  }

  *#hybrid(request: HybridRequest): Waiting<Wait, void> {
    const { timeoutMs } = request.options;
    const { memory, random, monotonicMs } = this.#ports;
    const startMs = monotonicMs();
    memory.hold(request.aggregation.heapBytes);
    const parts = yield* this.#gatherHits(request.options, 2);
    const fused = yield* withTimeout(fuse(request, parts, memory), timeoutMs, monotonicMs);
    const pipeline = new Pipeline(request.aggregation, fused, { memory, random });
    const elapsedMs = (): number => monotonicMs() - startMs;
    yield* withTimeout(writeHybrid(this.#reply, pipeline, hybridWarningsOf(parts), elapsedMs), timeoutMs, monotonicMs);
  }

  *#openCursor(request: AggregateRequest, parts: readonly Part[], options: Omit<Cursor, 'pipeline'>): Steps<void> {
    const { id, memory } = this.#cursors.all.open(options.index, request.options.settings['search-index-cursor-limit']);
    this.#cursorMemory = memory;
    memory.hold(heapBytesOfCommand(this.#args) + request.heapBytes);
    yield* copyChunks(parts, memory);
    const pipeline = new Pipeline(request, parts, { memory, random: this.#ports.random });
    yield* this.#readCursor(id, { ...options, pipeline });
  }

  get #cursors(): NonNullable<CoordinatorPorts<Wait>['cursors']> {
    return this.#ports.cursors ?? unsupported('a cursor in a transaction');
  }

  *#continueCursor(args: Arguments): Steps<void> {
    if (args.accept('GC')) return this.#expireCursors();
    const action = args.accept('READ', 'DEL') ?? fail(`ERR unknown subcommand '${args.text()}'. Try READ or DEL.`);
    args.text();
    const id = parseCount(args.text()) ?? fail('Bad cursor ID');
    const given = args.accept('COUNT') ? args.text() : '0';
    const count = parseCount(given) ?? fail(`Bad value for COUNT: \`${given}\``);
    args.end();
    const cursor =
      this.#cursors.all.take(id, this.#cursors.owner) ??
      fail(action === 'DEL' ? 'Cursor does not exist' : `Cursor not found, id: ${id}`);
    this.#cursorMemory = cursor.pipeline.memory;
    if (action === 'DEL') this.#reply.ok();
    else yield* this.#readCursor(id, { ...cursor, count: count || cursor.count });
  }

  #expireCursors(): void {
    const { all } = this.#cursors;
    const before = all.size;
    all.tick();
    this.#reply.integer(before - all.size);
  }

  *#readCursor(id: number, cursor: Cursor): Steps<void> {
    this.#reply.array(2);
    const rows = writeRows(this.#reply, cursor.pipeline, cursor.count, this.#ports.memory);
    const hasMore = yield* withTimeout(rows, cursor.timeoutMs, this.#ports.monotonicMs);
    this.#reply.integer(hasMore ? id : 0);
    if (!hasMore) return;
    this.#cursors.all.put(id, cursor);
    this.#cursorMemory = undefined;
  }

  *#listTags(): Waiting<Wait, void> {
    const pace = new Pace();
    const parts = yield* this.#gather(undefined);
    const tags: Value[] = [];
    for (const tag of merged(
      parts.map(part => valuesOfPart(part, this.#ports.memory, pace)),
      compareValues,
    )) {
      this.#ports.memory.hold(heapBytesOf(tag));
      if (tag !== tags.at(-1)) tags.push(tag);
      if (pace.spend(COST.lookup)) yield;
    }
    this.#reply.set(tags.length);
    yield* writeElements(this.#reply, tags, this.#ports.memory, pace);
  }
}

/** A chunk is a view of the replies to a whole batch, which a cursor must not keep in memory. */
function* copyChunks(parts: readonly Part[], memory: MemoryAccount): Steps<void> {
  for (const { chunks } of parts)
    for (const [i, chunk] of chunks.entries()) {
      memory.hold(chunk.length, 'external');
      chunks[i] = yield* concatInSlices([chunk], chunk.length);
    }
}
