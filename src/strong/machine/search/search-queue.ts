import type { NodeHost } from '../../../engine-host/engine-host.ts';
import { concatInSlices } from '../../../lib/concat-in-slices.ts';
import { Fifo } from '../../../lib/fifo.ts';
import type { Steps } from '../../../lib/steps.ts';
import { sum } from '../../../lib/sum.ts';
import { COPIED_PER_SLICE, Slice } from '../../../lib/time-slices.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { errorReply } from '../../../protocol/resp/encoded-reply.ts';
import { DocumentSnapshot } from '../../../search/documents/document-snapshot.ts';
import type { DefinedIndex, IndexSet } from '../../../search/index/index-set.ts';
import type { IndexPorts, LiveIndex } from '../../../search/index/live-index.ts';
import { MemoryAccount, QueryMemoryError } from '../../../search/memory-account.ts';
import { readIndex } from '../../../search/shard-query.ts';
import type { LocalRead } from '../../../types/dataset/execution-context.ts';
import type { SharedState } from '../../../types/dataset/shared-state.ts';
import { NOT_SERVED } from '../shards/shard-state.ts';
import type { ShardSearch } from './shard-search.ts';

/** Several queries of an index take turns, so that a short one can pass a long one. Each needs its own memory. */
const MAX_READERS = 4;
/** For all indexes together, because a write may have to copy its old value for each query. */
const MAX_QUERIES = 8;

const KEEP_ALIVE_MS = 100;

const CRLF = Buffer.from('\r\n');

export interface SearchPorts
  extends Pick<NodeHost, 'commandFailed' | 'workingMemory'>,
    Partial<Pick<IndexPorts, 'headroom'>> {
  monotonicMs(): number;
  /** Whether this node has the memory to continue building an index. */
  mayBuildIndex(): boolean;
  /** Whether eviction can free memory on this node. */
  canEvict(): boolean;
}

export function isFull({ headroom, canEvict }: SearchPorts): boolean {
  return headroom?.().isExceeded === true && !canEvict();
}

/**
 * - `needs entry`: a document has expired by `local`. Only the log may decide that, so it must advance first.
 * - `aborted`: the search is no longer wanted, or this replica can no longer run it.
 */
export type SearchOutcome = Buffer | 'needs entry' | 'aborted';

export interface QueuedSearch extends ShardSearch {
  /** Undefined if the log's time is recent enough. */
  readonly local: LocalRead | undefined;
  /** Called regularly while the queue advances. @returns whether the result is still wanted. */
  keepAlive(): boolean;
  done(outcome: SearchOutcome): void;
}

/** @returns undefined if the shard does not serve the slots. @throws CommandError */
type Resolve = (search: ShardSearch) => DefinedIndex | undefined;

/** The searches that wait for one index, in the order of their arrival. */
type Line = Fifo<QueuedSearch>;

/** A search that has started. */
interface Query {
  readonly search: QueuedSearch;
  readonly index: LiveIndex;
  readonly snapshot: DocumentSnapshot;
  readonly memory: MemoryAccount;
  readonly steps: Steps<Buffer>;
  /** The total length of its time slices. Its timeout counts only these. */
  readonly clock: { ms: number };
}

/**
 * Runs a replica's searches in the gaps between its log entries, so that they delay no other command.
 *
 * A search starts when its index equals the keys, and returns the state of that moment: the index is frozen until its
 * readers have ended, and the documents are copied on write. That moment is after the search has arrived, and so as
 * linearizable as any other. After a write to the index, further searches wait for those readers.
 */
export class SearchQueue {
  readonly #indexes: IndexSet;
  readonly #shared: SharedState;
  readonly #resolve: Resolve;
  readonly #ports: SearchPorts;
  /** All that have no outcome yet. Any others in the lines are skipped. */
  readonly #searches = new Set<QueuedSearch>();
  readonly #lines = new Map<string, Line>();
  readonly #queries = new Set<Query>();
  /** Round robin of the queries and the names of the lines. */
  readonly #turns = new Set<Query | string>();
  /** They are reported after the time slice, because a client's next command may apply entries at once. */
  readonly #outcomes: (readonly [QueuedSearch, SearchOutcome])[] = [];
  #keepAliveMs = 0;
  /** It falls when the queries do not fit into memory together, and rises with each that succeeds. */
  #maxQueries = MAX_QUERIES;

  constructor(indexes: IndexSet, shared: SharedState, resolve: Resolve, ports: SearchPorts) {
    this.#indexes = indexes;
    this.#shared = shared;
    this.#resolve = resolve;
    this.#ports = ports;
  }

  get isEmpty(): boolean {
    return this.#turns.size === 0 && this.#outcomes.length === 0;
  }

  /** The replica must have applied all entries that the search has to see. */
  add(search: QueuedSearch): void {
    const name = `${search.dbIndex} ${search.args[1]}`;
    if (this.#searches.size === 0) this.#maxQueries = MAX_QUERIES;
    this.#searches.add(search);
    this.#lines.getOrInsertComputed(name, () => new Fifo()).put(search);
    this.#turns.add(name);
  }

  /** Call this between entries. Further entries may have begun when it returns. */
  work(slice: Slice): void {
    this.#keepAlive();
    for (const turn of this.#turns) {
      if (typeof turn === 'string') this.#serveLine(turn, slice);
      else this.#continue(turn, slice);
      if (!slice.isSpent) continue;
      if (this.#turns.delete(turn)) this.#turns.add(turn);
      break;
    }
    this.#report();
  }

  /** Runs the readers of an index to their end, for an entry that has to change it. */
  *finishReadersOf(index: LiveIndex): Steps<void> {
    for (const query of this.#queries)
      while (query.index === index && this.#queries.has(query)) {
        this.#keepAlive();
        yield this.#continue(query, new Slice(this.#ports.monotonicMs, 1));
      }
  }

  abort(): void {
    for (const search of this.#searches) this.#end(search, 'aborted');
    for (const query of this.#queries) this.#release(query);
    this.#lines.clear();
    this.#turns.clear();
    this.#report();
  }

  #keepAlive(): void {
    if (this.#ports.monotonicMs() < this.#keepAliveMs) return;
    this.#keepAliveMs = this.#ports.monotonicMs() + KEEP_ALIVE_MS;
    for (const search of this.#searches) if (!search.keepAlive()) this.#end(search, 'aborted');
  }

  #serveLine(name: string, slice: Slice): void {
    const line = this.#lines.get(name)!;
    for (; !line.isEmpty; line.drop()) {
      const search = line.peek()!;
      const isFull = slice.isSpent || this.#queries.size >= this.#maxQueries;
      if (this.#searches.has(search) && (isFull || !this.#tryToStart(search, slice))) return;
    }
    this.#lines.delete(name);
    this.#turns.delete(name);
  }

  /** @returns false if the search has to wait. */
  #tryToStart(search: QueuedSearch, slice: Slice): boolean {
    const { context } = this.#shared;
    this.#shared.enter({ ...context, local: search.local });
    try {
      const defined = this.#resolve(search);
      if (defined === undefined) this.#end(search, NOT_SERVED);
      else if (this.#prepare(defined.index, slice)) this.#start(search, defined, slice);
      else return false;
    } catch (error) {
      this.#fail(search, error);
    } finally {
      this.#shared.enter(context);
    }
    return true;
  }

  /** @returns whether a search can start. During a build, it only reports the progress. */
  #prepare(index: LiveIndex, slice: Slice): boolean {
    if (index.isBuilding) slice.run(this.#indexes.build(index, this.#ports.mayBuildIndex));
    if (index.isBuilding) return index.readers === 0;
    if (index.readers === 0 && index.isOverdue) slice.run(index.maintain());
    if (index.readers === 0 && index.isStale) slice.run(index.refresh());
    this.#indexes.wake(index);
    return index.readers < MAX_READERS && !index.isStale && !index.isOverdue;
  }

  #start(search: QueuedSearch, defined: DefinedIndex, slice: Slice): void {
    const { workingMemory, mayBuildIndex: mayBuild, canEvict } = this.#ports;
    const { index } = defined;
    const [snapshot, memory, clock] = [new DocumentSnapshot(index), new MemoryAccount(workingMemory), { ms: 0 }];
    const read = {
      args: search.args,
      slots: search.slots,
      memory,
      mayBuild,
      canEvict,
      isFull: () => isFull(this.#ports),
      monotonicMs: () => clock.ms,
    };
    const steps = encoded(() => readIndex({ ...defined, snapshot }, read));
    const query = { search, index, snapshot, memory, clock, steps };
    index.readers++;
    this.#queries.add(query);
    if (this.#run(query, slice)) return;
    snapshot.preserve(new MemoryAccount(workingMemory));
    this.#turns.add(query);
  }

  #continue(query: Query, slice: Slice): void {
    const isWanted = this.#searches.has(query.search);
    query.snapshot.countMemory();
    if (isWanted && !query.index.isDisposed) return void this.#run(query, slice);
    this.#release(query);
    // Its index has been dropped or replaced, so it starts again.
    if (isWanted) this.add(query.search);
  }

  /** @returns whether the query has ended. */
  #run(query: Query, slice: Slice): boolean {
    const [startMs, startSteps] = [this.#ports.monotonicMs(), slice.steps];
    try {
      const { done, value } = slice.run(query.steps);
      query.clock.ms += this.#ports.monotonicMs() - startMs;
      query.index.chargeQuery(slice.steps - startSteps);
      if (!done) return false;
      this.#maxQueries = Math.min(this.#maxQueries + 1, MAX_QUERIES);
      this.#end(query.search, query.snapshot.hasReadExpiring ? 'needs entry' : value);
    } catch (error) {
      if (error instanceof QueryMemoryError && this.#isCrowdedOut(query, error.bytes)) {
        this.#maxQueries = this.#queries.size - 1;
        this.add(query.search);
      } else this.#fail(query.search, error);
    }
    this.#release(query);
    return true;
  }

  /** Whether the other queries hold so much memory that it is worth waiting for. */
  #isCrowdedOut(query: Query, neededBytes: number): boolean {
    return sum(Array.from(this.#queries, other => (other === query ? 0 : other.memory.totalBytes))) > neededBytes / 4;
  }

  #release(query: Query): void {
    this.#turns.delete(query);
    query.index.readers--;
    this.#queries.delete(query);
    query.snapshot.release();
    query.memory.release();
  }

  #fail(search: QueuedSearch, error: unknown): void {
    const text = error instanceof CommandError ? error.message : this.#ports.commandFailed(search.command, error);
    this.#end(search, errorReply(text.replaceAll(/[\r\n]/g, ' ')));
  }

  #end(search: QueuedSearch, outcome: SearchOutcome): void {
    this.#searches.delete(search);
    this.#outcomes.push([search, outcome]);
  }

  #report(): void {
    for (const [search, outcome] of this.#outcomes.splice(0)) search.done(outcome);
  }
}

/** Makes a RESP array of the chunks that `read` returns. */
function* encoded(read: () => Steps<readonly Buffer[]>): Steps<Buffer> {
  const chunks = yield* read();
  const strings = chunks.flatMap(chunk => [Buffer.from(`$${chunk.length}\r\n`), chunk, CRLF]);
  const parts = [Buffer.from(`*${chunks.length}\r\n`), ...strings];
  const length = sum(parts.map(part => part.length));
  return length <= COPIED_PER_SLICE ? Buffer.concat(parts) : yield* concatInSlices(parts, length);
}
