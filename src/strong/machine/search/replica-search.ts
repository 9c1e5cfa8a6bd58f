import type { Caller } from '../../../commands/core/caller.ts';
import type { Executor } from '../../../commands/execution/executor.ts';
import { READ, READ_WRITE } from '../../../commands/permissions/patterns.ts';
import { writeData } from '../../../commands/syntax/reply-map.ts';
import type { CallerPermissions } from '../../../engine-host/caller-permissions.ts';
import { SeededRandom } from '../../../lib/seeded-random.ts';
import type { Steps } from '../../../lib/steps.ts';
import { COST, MAX_SLICE_MS, Pace, STEPS_PER_SLICE } from '../../../lib/time-slices.ts';
import type { SlotRange } from '../../../protocol/redis/slots.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { decodeArguments, encodeArguments } from '../../../search/arguments.ts';
import { Coordinator } from '../../../search/coordinator.ts';
import { DocumentReader } from '../../../search/documents/document-reader.ts';
import { DocumentSnapshot } from '../../../search/documents/document-snapshot.ts';
import { fail } from '../../../search/errors.ts';
import { Headroom } from '../../../search/index/headroom.ts';
import { type DefinedIndex, IndexSet } from '../../../search/index/index-set.ts';
import type { IndexPorts, LiveIndex } from '../../../search/index/live-index.ts';
import { MemoryAccount } from '../../../search/memory-account.ts';
import { changeCatalog, findDefinition, replayChange, unknownIndex } from '../../../search/schema/catalog.ts';
import { Schema } from '../../../search/schema/schema.ts';
import {
  DEFINE_INDEX,
  DELETE_DOCUMENTS,
  LIST_INDEXES,
  RESOLVE_INDEX,
  type ShardOperation,
} from '../../../search/shard-operations.ts';
import { readIndex } from '../../../search/shard-query.ts';
import { scanPositionOf, slotAt } from '../../../storage/operations/key-page.ts';
import type { Databases } from '../../../types/dataset/databases.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { RECORD_BYTES } from '../../../types/dataset/disk-quota.ts';
import { requireDisk } from '../../../types/dataset/require-disk.ts';
import { ALL_SLOTS, includesSlot, isSharded, ROOT_SHARD } from '../shards/shard-map.ts';
import type { ShardState } from '../shards/shard-state.ts';
import { SlotGuard } from '../shards/slot-guard.ts';
import { compareKeys, keysIn, type SlotKey } from '../shards/slot-keys.ts';
import type { SideEffects } from '../side-effects.ts';
import { isFull, type SearchPorts, SearchQueue } from './search-queue.ts';
import type { ShardSearch } from './shard-search.ts';

/** Bounds the list of keys, which is sorted in one step: about 30,000 short ones. */
const MAX_LISTED_BYTES = 8 << 20;
const LISTED_KEY_BYTES = 256;

export interface ReplicaSearchPorts extends Pick<IndexPorts, 'stemmer' | 'log' | 'graphs'>, SearchPorts {
  /** The number of the keyspace's first database. */
  readonly firstDb: number;
}

/** The request that the replica is running. */
interface CurrentRequest {
  readonly executor: Executor;
  readonly permissions: CallerPermissions;
  readonly effects: Pick<SideEffects, 'isReplying'>;
}

/** A step of a search takes about as long as visiting this many elements. */
const VISITS_PER_STEP = 500;

/** How long a search may run outside the log. */
const MAX_LOCAL_MS = 50;

/**
 * Runs search commands on a replica. Only the catalog is replicated. Each replica derives its indexes from that and its
 * keys, at its own pace, so no write may depend on their content.
 */
export class ReplicaSearch {
  readonly indexes: IndexSet;
  readonly queue: SearchQueue;
  readonly #shard: ShardState;
  readonly #request: CurrentRequest;
  readonly #ports: ReplicaSearchPorts;
  /** For the current command. Only reads use it, because it can fail on one replica alone. */
  readonly #memory: MemoryAccount;

  constructor(databases: Databases, shard: ShardState, request: CurrentRequest, ports: ReplicaSearchPorts) {
    this.indexes = new IndexSet(databases, () => shard.catalog, {
      stemmer: ports.stemmer,
      log: ports.log,
      headroom: ports.headroom ?? (() => Headroom.UNLIMITED),
      finishReadersOf: index => this.queue.finishReadersOf(index),
      graphs: ports.graphs,
      replicaName: `${ports.firstDb}/${shard.id}`,
      isPartial: (dbIndex, key) => shard.isPartial(dbIndex, key),
    });
    this.#shard = shard;
    this.#request = request;
    this.#ports = ports;
    this.#memory = new MemoryAccount(ports.workingMemory);
    const slots = new SlotGuard(shard, () => {});
    const resolve = ({ request, dbIndex, args }: ShardSearch): DefinedIndex | undefined =>
      slots.admitsAlone(request) ? this.#find(dbIndex, args, request.caller) : undefined;
    this.queue = new SearchQueue(this.indexes, databases.shared, resolve, ports);
  }

  /** Runs a whole `FT.*` command of a transaction. The keyspace then has only this shard. */
  run(command: readonly Buffer[], isWrite: boolean): void {
    const { executor, effects } = this.#request;
    if (!isWrite && !effects.isReplying) return executor.keys.reply.nullBulk();
    const args = decodeArguments(command);
    if (!isWrite) this.#memory.hold(executor.keys.reply.byteLength, 'external');
    // The executor's random numbers are the same on all replicas only if all draw them.
    const random = new SeededRandom(executor.keys.dataset.shared.nowMs);
    const coordinator = new Coordinator(args, executor.keys.reply, {
      ask: (operation, operands = args) => this.#answer(operation, operands, undefined, false),
      delay: undefined,
      cursors: undefined,
      logVersion: executor.keys.logVersion,
      memory: this.#memory,
      random: bound => random.uint32() % bound,
      monotonicMs: this.#ports.monotonicMs,
    });
    this.#runInSlices(coordinator.run());
  }

  /**
   * Starts this shard's share of a command that the client's node coordinates. From log version 6 on, searches go to the
   * `queue` instead.
   */
  start([operation, ...command]: readonly Buffer[], slots?: readonly SlotRange[]): void {
    const { executor } = this.#request;
    const steps = this.#answer(String(operation) as ShardOperation, decodeArguments(command), slots, true);
    executor.run(() => this.#runInSlices(steps, chunks => writeData(executor.keys.reply, chunks)));
  }

  /** The current command gets no further time slice. */
  abandon(): void {
    this.#memory.release();
  }

  #runInSlices<T>(steps: Steps<T>, done: (result: T) => void = () => {}): void {
    const { executor } = this.#request;
    const { reply } = executor.keys;
    const replyStart = reply.byteLength;
    const localUntilMs = this.#ports.monotonicMs() + MAX_LOCAL_MS;
    const runSlice = (): void => {
      const startMs = this.#ports.monotonicMs();
      // Outside the log, slices run without a pause. Using them up sends the read through the log.
      if (startMs > localUntilMs && executor.keys.dataset.context.local !== undefined)
        return executor.runLater(runSlice);
      try {
        for (let left = STEPS_PER_SLICE; left > 0; left--) {
          // Bounds a batch of reads. The steps of a write may differ between replicas, and must not be charged.
          if (executor.keys.isSkippedByOthers) executor.keys.countVisits(VISITS_PER_STEP);
          const step = steps.next();
          if (step.done) {
            this.#memory.release();
            return done(step.value);
          }
          if (this.#ports.monotonicMs() - startMs > MAX_SLICE_MS) break;
        }
        executor.runLater(runSlice);
      } catch (error) {
        this.#memory.release();
        reply.truncate(replyStart);
        throw error;
      }
    };
    runSlice();
  }

  *#answer(
    operation: ShardOperation,
    args: readonly string[],
    slots: readonly SlotRange[] | undefined,
    mayRetry: boolean,
  ): Steps<readonly Buffer[]> {
    const { dbIndex } = this.#request.executor.keys.dataset;
    const { catalog } = this.#shard;
    if (operation === LIST_INDEXES)
      return encodeArguments(catalog.filter(each => each.dbIndex === dbIndex).map(({ name }) => name));
    if (operation === DEFINE_INDEX) return this.#define(dbIndex, args);
    if (operation === DELETE_DOCUMENTS) {
      yield* this.#deleteDocuments(new Schema(args, this.#request.executor.keys.logVersion), slots ?? [ALL_SLOTS]);
      return [];
    }
    if (operation === RESOLVE_INDEX) {
      const definition = findDefinition(catalog, dbIndex, args[1]!) ?? unknownIndex(args[0]!.toLowerCase(), args[1]!);
      return encodeArguments([definition.name, ...definition.args]);
    }
    const defined = this.#find(dbIndex, args, this.#request.permissions.caller);
    const snapshot = new DocumentSnapshot(defined.index);
    const chunks = yield* readIndex(
      { ...defined, snapshot },
      {
        args,
        slots,
        memory: this.#memory,
        preparation: this.#prepare(defined.index, !mayRetry && args[0]!.toLowerCase() !== 'ft.info'),
        mayBuild: this.#ports.mayBuildIndex,
        canEvict: () => mayRetry && this.#ports.canEvict(),
        isFull: () => isFull(this.#ports),
        monotonicMs: this.#ports.monotonicMs,
      },
    );
    defined.index.dataset.shared.hasReadExpiring ||= snapshot.hasReadExpiring;
    return chunks;
  }

  #find(dbIndex: number, [command, name]: readonly string[], caller: Caller | undefined): DefinedIndex {
    const defined = this.indexes.find(dbIndex, name!) ?? unknownIndex(command!.toLowerCase(), name!);
    this.#authorize(defined.index.schema, READ, dbIndex, caller);
    return defined;
  }

  *#prepare(index: LiveIndex, mustComplete: boolean): Steps<void> {
    const building = this.indexes.build(index, this.#ports.mayBuildIndex, mustComplete);
    yield* building.take(mustComplete ? Number.POSITIVE_INFINITY : STEPS_PER_SLICE);
    if (index.isBuilding || !index.isStale) return;
    yield* this.queue.finishReadersOf(index);
    yield* index.refresh();
    this.indexes.wake(index);
  }

  /** @returns the reason if `FT._REPLAY` is refused. An error would end the import whose transaction it is part of. */
  #define(dbIndex: number, args: readonly string[]): readonly Buffer[] {
    const isReplay = args[0]!.toLowerCase() === 'ft._replay';
    const [change, command] = isReplay ? [replayChange, args.slice(1)] : [changeCatalog, args];
    try {
      this.#shard.catalog = change(
        this.#shard.catalog,
        dbIndex,
        command,
        schema => this.#authorize(schema, READ, dbIndex, this.#request.permissions.caller),
        this.#request.executor.keys.logVersion,
      );
      return [];
    } catch (error) {
      if (isReplay && error instanceof CommandError) return [Buffer.from(error.message)];
      throw error;
    }
  }

  /** As in Redis, a user needs all keys that the index could have. Counts and scores would reveal the others. */
  #authorize({ prefixes }: Schema, access: number, dbIndex: number, caller: Caller | undefined): void {
    const permissions = caller && this.#request.permissions.of(caller);
    if (permissions && !prefixes.every(prefix => permissions.hasPrefix(this.#ports.firstDb + dbIndex, prefix, access)))
      fail('NOPERM User does not have the required permissions to query the index');
  }

  *#deleteDocuments(schema: Schema, slots: readonly SlotRange[]): Steps<void> {
    const { keys } = this.#request.executor;
    const { dataset } = keys;
    this.#authorize(schema, READ_WRITE, dataset.dbIndex, this.#request.permissions.caller);
    if (!keys.quota.fits(dataset.bytes)) {
      let bytes = 0;
      yield* this.#visitDocuments(schema, slots, key => {
        bytes += RECORD_BYTES + key.length;
      });
      requireDisk(keys, bytes);
    }
    yield* this.#visitDocuments(schema, slots, key => keys.remove(key));
  }

  *#visitDocuments(schema: Schema, slots: readonly SlotRange[], each: (key: Buffer) => void): Steps<void> {
    const { dataset } = this.#request.executor.keys;
    const pace = new Pace();
    for (const { key } of yield* candidateKeys(dataset, this.indexes.keysCoveredBy(schema, dataset), slots)) {
      const reader = new DocumentReader(dataset, schema, pace, !schema.isLegacy);
      if (schema.hasPrefixOf(key.toString('latin1')) && (yield* reader.read(key))) each(key);
      if (pace.spend(4 * COST.lookup + reader.bytes)) yield;
    }
  }

  /** As in Redis, a flush drops the indexes. The root shard decides that for all. @param dataset undefined for all. */
  flushed(dataset?: Dataset): void {
    const shard = this.#shard;
    const kept = shard.catalog.filter(({ dbIndex }) => dataset !== undefined && dbIndex !== dataset.dbIndex);
    if (shard.id !== ROOT_SHARD || kept.length === shard.catalog.length) return;
    shard.catalog = kept;
    if (isSharded(shard.map)) shard.markScriptsChanged();
  }
}

/**
 * At least these keys, in the order of `keysIn`. So replicas visit them alike, whether or not they can list them.
 *
 * @param names undefined for all keys.
 */
function* candidateKeys(
  dataset: Dataset,
  names: Iterable<string> | undefined,
  slots: readonly SlotRange[],
): Steps<Iterable<SlotKey>> {
  const listed = names && (yield* inScanOrder(dataset, names));
  const keysOf = (range: SlotRange): Iterable<SlotKey, undefined> =>
    listed?.filter(({ position }) => includesSlot(range, slotAt(position))) ?? keysIn(dataset, range);
  return slots.values().flatMap(keysOf);
}

/** @returns undefined if there are too many. */
function* inScanOrder({ store }: Dataset, names: Iterable<string>): Steps<readonly SlotKey[] | undefined> {
  const keys = new Map<string, SlotKey>();
  const pace = new Pace();
  let bytes = 0;
  for (const name of names) {
    bytes += LISTED_KEY_BYTES + 2 * name.length;
    if (bytes > MAX_LISTED_BYTES) return undefined;
    const key = Buffer.from(name, 'latin1');
    const { slot, hash } = store.seek(key);
    keys.set(name, { key, position: scanPositionOf(slot, hash) });
    if (pace.spend(2 * COST.record)) yield;
  }
  return [...keys.values()].sort(compareKeys);
}
