import type { NodeHost } from '../../../engine-host/engine-host.ts';
import { ABANDONED, type SearchCall } from '../../../engine-host/strong-request.ts';
import { concatInSlices } from '../../../lib/concat-in-slices.ts';
import { Fifo } from '../../../lib/fifo.ts';
import { COPIED_PER_SLICE, MAX_SLICE_MS, STEPS_PER_SLICE } from '../../../lib/time-slices.ts';
import { BlockPool } from '../../../protocol/resp/block-pool.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { errorIn, isErrorReply, stringsIn } from '../../../protocol/resp/encoded-reply.ts';
import { ReplyWriter } from '../../../protocol/resp/reply-writer.ts';
import { Cursors } from '../../../search/aggregate/cursors.ts';
import { decodeArguments, encodeArguments } from '../../../search/arguments.ts';
import { Coordinator, type Waiting } from '../../../search/coordinator.ts';
import { MemoryAccount } from '../../../search/memory-account.ts';
import { DEFINE_INDEX, DELETE_DOCUMENTS, READ_INDEX, type ShardOperation } from '../../../search/shard-operations.ts';
import { resultOf } from '../shards/shard-tasks.ts';

/** Starts something, and calls `resume` once when that has ended. */
type Wait = (resume: () => void) => void;
type Search<T> = Waiting<Wait, T>;

/** How often a query asks whether an index has been built. */
const RETRY_MS = 100;

/** Coordinates the `FT.*` commands of this node's clients, outside of transactions. */
export class ClientSearches {
  readonly #host: NodeHost;
  readonly #pool = new BlockPool(2);
  #cursors: Cursors | undefined;
  /** Commands that wait to ask the shards again. */
  readonly #delayed: (() => void)[] = [];
  #retryMs = 0;
  /** Commands that wait for their next time slice. They share one in each event-loop iteration. */
  readonly #runnable = new Fifo<() => void>();
  /** How long a command has waited for the slices of others. If timeouts counted that, a burst would fail as a whole. */
  readonly #queuedMs = new WeakMap<SearchCall, number>();

  constructor(host: NodeHost) {
    this.#host = host;
  }

  start(call: SearchCall): void {
    this.#resume(this.#run(call), call);
  }

  tick(): void {
    this.#cursors?.tick();
    if (this.#delayed.length === 0 || this.#host.clock.monotonicMs() < this.#retryMs) return;
    this.#retryMs = this.#host.clock.monotonicMs() + RETRY_MS;
    for (const resume of this.#delayed.splice(0)) resume();
  }

  /** Any number of commands may start or get their parts at once. While others wait, each runs one step out of turn. */
  #resume(search: Search<Buffer>, call: SearchCall, hasTurn = this.#runnable.isEmpty): void {
    const { clock } = this.#host;
    const startMs = clock.monotonicMs();
    for (let left = hasTurn ? STEPS_PER_SLICE : 1; left > 0; left--) {
      const { done, value } = search.next();
      if (done) return call.complete(value);
      if (value !== undefined) return value(() => this.#resume(search, call));
      if (clock.monotonicMs() - startMs > MAX_SLICE_MS) break;
    }
    if (this.#runnable.isEmpty) this.#host.later(this.#runNext);
    const sinceMs = this.#runnable.isEmpty ? undefined : clock.monotonicMs();
    this.#runnable.put(() => {
      if (sinceMs !== undefined)
        this.#queuedMs.set(call, (this.#queuedMs.get(call) ?? 0) + clock.monotonicMs() - sinceMs);
      this.#resume(search, call, true);
    });
  }

  readonly #runNext = (): void => {
    const resume = this.#runnable.peek()!;
    this.#runnable.drop();
    if (!this.#runnable.isEmpty) this.#host.later(this.#runNext);
    resume();
  };

  readonly #random = (bound: number): number => this.#host.random.uint32() % bound;

  /** @returns the reply. */
  *#run(call: SearchCall): Search<Buffer> {
    const { clock, random, workingMemory } = this.#host;
    const memory = new MemoryAccount(workingMemory);
    const reply = new ReplyWriter(this.#pool);
    reply.protocol = call.protocol;
    this.#cursors ??= new Cursors(clock, workingMemory, random.uint32());
    try {
      yield* new Coordinator<Wait>(decodeArguments(call.args), reply, {
        ask: (operation, operands) => ask(operation, operands ? encodeArguments(operands) : call.args, call),
        delay: resume => this.#delayed.push(resume),
        cursors: { all: this.#cursors, owner: `${call.selection?.dbIndex} ${call.user}` },
        memory,
        random: this.#random,
        monotonicMs: () => clock.monotonicMs() - (this.#queuedMs.get(call) ?? 0),
      }).run();
    } catch (error) {
      reply.truncate(0);
      reply.error(error instanceof CommandError ? error.message : this.#host.commandFailed(call.args, error));
    }
    const { byteLength } = reply;
    const segments = reply.takeSegments();
    const joined =
      byteLength <= COPIED_PER_SLICE ? Buffer.concat(segments) : yield* concatInSlices(segments, byteLength);
    reply.recycle();
    memory.release();
    return joined;
  }
}

function* ask(operation: ShardOperation, args: readonly Buffer[], call: SearchCall): Search<readonly Buffer[]> {
  const { selection, caller, mayGrow } = call;
  const isRead = operation !== DEFINE_INDEX && operation !== DELETE_DOCUMENTS;
  const search = operation === READ_INDEX ? call : undefined;
  if (search?.isAbandoned()) throw new CommandError(ABANDONED);
  const commands = [[Buffer.from(operation), ...args]];
  const reply = yield* resultOf<Buffer>(complete =>
    call.submit({ protocol: 2, isRead, commands, watched: undefined, selection, caller, mayGrow, search, complete }),
  );
  if (isErrorReply(reply)) throw new CommandError(errorIn(reply, 'utf8'));
  return [...stringsIn(reply)];
}
