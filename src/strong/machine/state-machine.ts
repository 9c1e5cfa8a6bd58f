import type { Actors } from '../../cluster/clocks/actors.ts';
import { SLICE_SIZE } from '../../commands/core/time-slicing.ts';
import type { CommandKeys } from '../../commands/execution/command-keys.ts';
import { commandsOf } from '../../commands/execution/command-lookup.ts';
import type { Executor } from '../../commands/execution/executor.ts';
import { isTransaction, type Request } from '../../engine-host/strong-request.ts';
import { assert } from '../../lib/assert.ts';
import type { HashKey } from '../../lib/half-sip-hash.ts';
import type { Random } from '../../lib/ports/random.ts';
import type { Steps } from '../../lib/steps.ts';
import type { WorkingLimits } from '../../lib/working-memory.ts';
import { higherVersion, type LogVersion, SINCE } from '../../protocol/redis/log-version.ts';
import type { Execution } from '../../scripting/scripts/execution.ts';
import type { IndexSet } from '../../search/index/index-set.ts';
import { RecordStore } from '../../storage/record-store.ts';
import { type Databases, INTERNAL_INDEX } from '../../types/dataset/databases.ts';
import type { LocalRead } from '../../types/dataset/execution-context.ts';
import { BatchExecution, MAX_LOCAL_READ } from './batch-execution.ts';
import { dropRecords } from './blocked-clients/undoable-pops.ts';
import type { ReplicaFeeds } from './change-feeds/replica-feeds.ts';
import { CommandRunner, type RunnerPorts } from './command-runner.ts';
import { EntryMemory } from './entry-memory.ts';
import { Replica } from './replica.ts';
import type { Batch } from './requests/batch.ts';
import type { SearchQueue } from './search/search-queue.ts';
import { ROOT_SHARD } from './shards/shard-map.ts';
import type { ShardState } from './shards/shard-state.ts';
import type { SideEffects } from './side-effects.ts';

/** In log version 1: records examined for expiry, per request and per batch. */
const SWEPT_PER_REQUEST = 4;
const SWEPT_PER_BATCH = 64;

export interface StateMachinePorts extends RunnerPorts {
  /** For `OBJECT FREQ`. */
  readonly isLfu?: () => boolean;
  /** For reads outside the log. */
  readonly random: Random;
}

type Replies = readonly Buffer[];

function mayTakeLong(request: Request): boolean {
  if (request.commands.some(args => args.length > MAX_LOCAL_READ)) return true;
  return isTransaction(request) && commandsOf(request).some(each => each?.definition.scope === 'keyspace');
}

/**
 * The replicated state machine of a strong keyspace. Replicas that have applied the same entries have the same keys and
 * give the same replies. So no command may depend on a clock, a random source or the order of a hash table.
 *
 * An entry has four phases (`#runBatch`), and may yield in all but the first. Reads run only between entries.
 */
export class StateMachine {
  readonly replica: Replica;
  readonly databases: Databases;
  readonly executor: Executor;
  readonly effects: SideEffects;
  readonly shard: ShardState;
  readonly indexes: IndexSet;
  readonly searches: SearchQueue;
  readonly feeds: ReplicaFeeds;
  readonly entryMemory: EntryMemory;
  readonly #runner: CommandRunner;
  readonly #batch: BatchExecution;
  /** The keyspace's first database and the shard, which identify the log. */
  readonly #logId: readonly [number, number];
  /** The batch in progress. */
  #paused: Steps<Replies> | undefined;

  constructor(actors: Actors, hashKey: HashKey, ports: StateMachinePorts) {
    this.replica = new Replica(() => new RecordStore({ actors, hashKey, hasDigests: false }));
    const { databases } = this.replica;
    this.databases = databases;
    if (ports.isLfu !== undefined) databases.shared.isLfu = ports.isLfu;
    databases.shared.localRandom = ports.random;
    this.#logId = [ports.firstDb, ports.shardId ?? ROOT_SHARD];
    this.#runner = new CommandRunner(this.replica, ports);
    this.entryMemory = new EntryMemory(ports.workingMemory);
    this.executor = this.#runner.executor;
    this.effects = this.#runner.effects;
    this.shard = this.#runner.shard;
    this.indexes = this.#runner.search.indexes;
    this.searches = this.#runner.search.queue;
    this.feeds = this.#runner.feeds;
    this.#batch = new BatchExecution(this.#runner, ports);
    databases.observe(dataset => {
      // A replica is also cleared when it is discarded, perhaps with half of a snapshot.
      if (dataset.dbIndex !== INTERNAL_INDEX)
        dataset.listen({ cleared: () => this.currentCommand.length > 0 && dropRecords(databases, dataset) });
    });
  }

  /** The keys of a database, for reading between entries. Valid until the next call. */
  keysAt(dbIndex: number): CommandKeys {
    const { keys } = this.executor;
    keys.memory.begin();
    keys.dataset = this.databases.forReading(dbIndex);
    return keys;
  }

  /** The script of the entry that has yielded. */
  get script(): Pick<Execution, 'pausedRun' | 'calls' | 'needsGrant' | 'grant'> {
    return this.#runner.execution;
  }

  /** The command that is running, or has thrown. */
  get currentCommand(): readonly Buffer[] {
    return this.#batch.currentCommand;
  }

  /**
   * Rebuilds the trees of an installed snapshot.
   *
   * @returns false if unfinished: call this again in a later event-loop iteration, and nothing else before that.
   */
  open(): boolean {
    return this.databases.all.every(({ collections }) => collections.openSome());
  }

  /**
   * Starts to apply a log entry.
   *
   * @param wantsReplies whether this node proposed the batch and will reply to the clients.
   * @param index the entry's position in the log.
   * @returns the replies, if wanted. An empty one means that the request did not run, because earlier ones took too
   * long: propose it again. Undefined if the batch has yielded: call `resume` in a later event-loop iteration, and
   * nothing else before that.
   */
  apply(batch: Batch, wantsReplies: boolean, index = 0): Replies | undefined {
    assert(this.#paused === undefined, 'Cannot run an entry: the one before it has not ended');
    this.#paused = this.#runBatch(batch, wantsReplies, index);
    return this.resume();
  }

  /** Runs the next time slice of the batch. @returns as `apply`. */
  resume(): Replies | undefined {
    const { done, value } = this.#paused!.next();
    if (!done) return void this.entryMemory.resize(this.#runner.heldBytes, this.executor.memory.heapBytes);
    this.entryMemory.release();
    this.#paused = undefined;
    return value;
  }

  *#runBatch(batch: Batch, isReplying: boolean, index: number): Steps<Replies> {
    const { version, requests, census } = batch;
    // 1. Enter: the entry sets the time, the log version and the limits.
    this.#enter(batch, index);
    // 2. Execute the requests.
    const joining = yield* this.#batch.run(requests, { version, isLocal: false, isReplying, census });
    this.feeds.recorder.endEntry();
    // 3. Derive the search indexes from the changed keys.
    if (this.indexes.isBehind) yield* this.indexes.catchUp();
    // 4. Reply.
    const replies = yield* joining;
    if (!this.replica.expiresByLog)
      this.databases.at(0).sweepExpired(SWEPT_PER_BATCH + SWEPT_PER_REQUEST * requests.length);
    return replies;
  }

  #enter({ version, time, limitBytes, workingLimits, diskLimits }: Batch, index: number): void {
    const { replica, databases } = this;
    const previous = databases.shared.context;
    assert(!databases.shared.quota.isWaived, 'Cannot run an entry: the one before it has left the disk quota waived');
    const logVersion = higherVersion(previous.logVersion, version);
    const ms = Math.max(previous.time.ms, time.ms);
    // Until this entry, reads outside the log have used the previous offset.
    const highestUnixMs =
      logVersion < SINCE.absoluteDeadlines
        ? undefined
        : Math.max(previous.time.highestUnixMs ?? 0, ms + previous.time.offsetMs, ms + time.offsetMs);
    databases.shared.enter({
      time: { ms, offsetMs: time.offsetMs, highestUnixMs },
      logVersion,
      limitBytes,
      workingLimits,
      entryId: [this.#logId[0], this.#logId[1], index],
    });
    if (previous.logVersion < SINCE.expiryByLog && replica.expiresByLog) {
      // Until now each replica has deleted expired keys on its own schedule. From here on they must agree.
      this.effects.isReplying = false;
      databases.at(0).sweepExpired(Number.POSITIVE_INFINITY);
      replica.resetDigest();
    }
    databases.shared.quota.beginEntry(diskLimits);
    this.feeds.beginEntry();
  }

  /** Skips the rest of an entry that has thrown or yielded. Its changes so far remain. */
  abandonEntry(): void {
    this.#paused = undefined;
    this.entryMemory.release();
    this.#batch.abandon();
    this.feeds.abandonEntry();
  }

  /**
   * Runs read-only requests outside the log.
   *
   * @param workingLimits this node's own.
   * @returns the steps that join the replies (see `apply`), or undefined if the requests must go through the log. That
   * is the case if they need time slicing, or read a key that has expired by the local clock but not by the log's: it
   * could be missing in one reply, and back in a later one from another node.
   */
  read(
    requests: readonly Request[],
    local: LocalRead,
    version: LogVersion,
    workingLimits?: WorkingLimits,
  ): Steps<Replies> | undefined {
    assert(this.#paused === undefined, 'Cannot read: an entry has not ended');
    if (requests.some(mayTakeLong)) return undefined;
    const { context, version: changes } = this.databases.shared;
    const { time, logVersion, limitBytes } = context;
    this.databases.shared.enter({ time, logVersion, limitBytes, workingLimits, local });
    this.effects.events.isDeferred = true;
    const replies = this.#readNow(requests, version);
    this.databases.shared.enter(context);
    assert(local.expiresKeys || this.databases.shared.version === changes, 'Cannot end a read: it has changed a key');
    this.effects.events.isDeferred = false;
    if (replies === undefined) this.effects.events.drop();
    else this.effects.events.publish();
    return replies;
  }

  #readNow(requests: readonly Request[], version: LogVersion): Steps<Replies> | undefined {
    const steps = this.#batch.run(requests, { version, isLocal: true, isReplying: true });
    let step = steps.next();
    while (!step.done && !this.#isLongRead) step = steps.next();
    if (step.done)
      return this.databases.shared.hasReadExpiring || this.#runner.execution.needsEntry ? undefined : step.value;
    this.#batch.abandon();
    return undefined;
  }

  /** Whether a command outside a script has exceeded `MAX_LOCAL_READ`. */
  get #isLongRead(): boolean {
    const { executor, execution } = this.#runner;
    return executor.isRunning && executor.slices * SLICE_SIZE >= MAX_LOCAL_READ && !execution.isPaused;
  }
}
