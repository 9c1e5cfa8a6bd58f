import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import { type Stamp, stampAt, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import {
  ANY_LENGTH,
  type Call,
  type SlotTransaction,
  type Transaction,
  type WriteOperation,
} from '../../commands/core/key-operation.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { CensusQuery } from '../../commands/ports/census.ts';
import { censusQueryOfScripts } from '../../engine-host/census-query.ts';
import type { TransactionHost } from '../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { LEADERLESS_BYTE_COPIES } from '../../lib/copy-factors.ts';
import { sha1Hex } from '../../lib/sha.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { memoryErrorOf } from '../../protocol/resp/request-cost.ts';
import { DetachedValue } from '../../storage/operations/detached-value.ts';
import { TOO_MANY_COUNTER_ACTORS } from '../../storage/operations/increment.ts';
import {
  asOf,
  conditionHolds,
  isCommutative,
  isPersist,
  refusalOf,
  resolveExpiry,
  setsFirstTtl,
} from '../../storage/operations/mutation.ts';
import { exceedsReplyLimit, type Outcome, type OutcomeSink } from '../../storage/operations/outcome.ts';
import { StoredValue } from '../../storage/operations/stored-value.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { StringsAndCollections } from '../crdt/all-keys.ts';
import { collectionTime } from '../crdt/crdt-collections.ts';
import { pendingExpiryOf } from '../crdt/expiry-crdt.ts';
import { fieldsMs, MAX_RECORDS_OF_TRANSACTION, TOO_MANY_RECORDS } from '../crdt/limits.ts';
import { isPagedDump } from '../crdt/paged-dumps.ts';
import { bytesAddedBy, deletionOf, type RecordChange } from '../crdt/record-changes.ts';
import { withDefaultExpiry } from '../eviction/default-ttl.ts';
import { AccessedKey } from './accessed-key.ts';
import { type Effect, plainEffect, type Rules } from './effect.ts';
import { changesOfKey, observedChangesOfKey } from './key-changes.ts';
import { TOO_LARGE_TO_BE_ATOMIC } from './limit-errors.ts';
import { Pacer } from './pacer.ts';
import { Publisher } from './publisher.ts';
import { type Run, TransactionRunner } from './transaction-runner.ts';

type Replica = StringsAndCollections & { readonly policy: KeyspacePolicy };

/** A transaction fails if its large collections keep displacing each other from the cache. */
const MAX_RELOADS = 3;

/** If one of these exceeds a limit, its client's node runs it key by key. */
const RUN_KEY_BY_KEY: ReadonlySet<string | undefined> = new Set(['mset', 'del', 'unlink']);

/**
 * Runs the commands of an eventual, quorum or mirror keyspace at a replica (decision 0058). A transaction runs on copies
 * of its keys, and the difference becomes changes of records, which the engine stores and replicates.
 */
export class Transactions {
  readonly pacer: Pacer;
  readonly #replica: Replica;
  readonly #host: TransactionHost;
  readonly #publisher: Publisher;
  readonly #self: ActorIndex;
  readonly #string = new StoredValue();
  /** The keys that a transaction has waited for, by `keyName`, as often as it has. */
  readonly #awaited = new WeakMap<Transaction['commands'], string[]>();
  #runner: TransactionRunner | undefined;

  constructor(replica: Replica, host: TransactionHost) {
    this.#replica = replica;
    this.#host = host;
    this.pacer = new Pacer(host);
    this.#publisher = new Publisher(host, replica.policy.db);
    this.#self = host.actors.intern(host.actor);
  }

  /** False while a member runs 0.8.0, which knows neither copies, nor a census, nor the scripts of other nodes. */
  get hasFollowUps(): boolean {
    return this.#host.clusterVersion() >= SINCE.followUps;
  }

  /** Which subscribers the scripts among these commands may ask for; undefined if none does. */
  censusQueryOf(commands: Transaction['commands']): CensusQuery | undefined {
    return this.hasFollowUps ? censusQueryOfScripts(commands, this.#host.scripts) : undefined;
  }

  /** The source of a script in this node's cache. */
  scriptOf(sha: Buffer): Buffer | undefined {
    const { scripts } = this.#host;
    const name = sha.toString('latin1', 0, 64).toLowerCase();
    scripts.use(name);
    return scripts.get(name)?.source;
  }

  cacheScript(source: Buffer): void {
    if (this.#host.scripts.get(sha1Hex(source)) === undefined)
      this.#runnerNow().cacheScript(source, this.#host.clock.wallMs());
  }

  /**
   * Runs a transaction that declares no key. If a script accesses one after all, the run is discarded.
   *
   * @returns that key, if the run was discarded. The sink is then not called.
   */
  runWithoutKeys(transaction: Transaction, sink: OutcomeSink): Buffer | undefined {
    const run = this.#run(transaction, this.#host.clock.wallMs());
    this.#release(run, false);
    this.#host.countReads(run.hits, run.misses);
    const [first] = run.keys;
    if (first !== undefined) return first.state.key;
    const isAwaited = transaction.census !== undefined;
    this.#publisher.begin(run.publications, undefined, isAwaited, sink).sink.complete(outcomeOf(run));
    return undefined;
  }

  /**
   * Runs a call that only reads, while there are no keyspace events. The caller counts it as a hit if it uses the
   * outcome.
   *
   * @returns undefined if the key does not exist, or must be loaded first.
   */
  read(transaction: SlotTransaction, maxReplyBytes?: number): Outcome | undefined {
    const run = this.#run(transaction, this.#host.clock.wallMs(), maxReplyBytes);
    this.#release(run, false);
    return run.hits === 0 || run.awaited ? undefined : outcomeOf(run, transaction.key);
  }

  /** Runs a transaction on this replica's records, without changing them. */
  run(operation: WriteOperation | SlotTransaction, rules: Rules): Effect {
    // The clock is read once, so that no key can expire between the check and the write.
    const wallMs = this.#host.clock.wallMs();
    if (operation.kind === 'write') return this.#mutate(operation, rules, wallMs);
    const { call } = operation;
    if (call !== undefined && isPagedDump(call)) return this.#dumpInPages(operation, call, rules, wallMs);
    const error = call && operation.isWrite ? this.#replica.collections.refusalOf(call) : undefined;
    return error === undefined ? this.#transact(operation, rules, wallMs) : plainEffect({ status: 'refused', error });
  }

  #transact(transaction: SlotTransaction, rules: Rules, wallMs: number): Effect {
    const { stamps } = this.#host;
    const lastStamp = Math.max(stamps.last, stampAt(collectionTime(wallMs, stamps)) - 1);
    const run = this.#run(transaction, wallMs, transaction.maxReplyBytes);
    if (run.awaited !== undefined) return this.#effectOfLoad(transaction, run, run.awaited);
    this.#host.countReads(run.hits, run.misses);
    const changes = this.#changesOf(transaction, run, lastStamp, rules);
    const effect = this.#effectOf(transaction, run, changes);
    const isAdding = bytesAddedBy(changes) !== undefined;
    const expiryMs = isAdding ? straddledExpiryOf(run, wallMsOf(lastStamp + changes.length)) : undefined;
    if (expiryMs === undefined) return effect;
    effect.discard();
    return this.#transact(transaction, rules, expiryMs);
  }

  #effectOfLoad({ commands }: SlotTransaction, run: Run, { state }: AccessedKey): Effect {
    this.#release(run, false);
    const effect = plainEffect({ status: 'refused', error: run.error! });
    const awaited = this.#awaited.getOrInsert(commands, []);
    if (awaited.push(keyName(state.key)) > new Set(awaited).size + MAX_RELOADS) return effect;
    const awaitLoad: Effect['awaitLoad'] = (sink, retry) => {
      sink.extendDeadline?.(fieldsMs(state.stats!.records));
      this.#replica.collections.loads.load(state, error =>
        error === undefined ? retry() : sink.complete({ status: 'refused', error }),
      );
    };
    return { ...effect, awaitLoad };
  }

  /** A handler on the client's node has reduced the command to a mutation of one key, which needs no copy of it. */
  #mutate(operation: WriteOperation, rules: Rules, wallMs: number): Effect {
    const { slot, key, mutation, maxReplyBytes = ANY_LENGTH } = operation;
    const { collections, policy } = this.#replica;
    const nowMs = collectionTime(wallMs, this.#host.stamps);
    const hasFields = collections.has(slot, key);
    const before = this.#findString(key, wallMs) ?? (hasFields ? collections.find(key, nowMs) : undefined);
    const refusal =
      refusalOf(mutation, before) ?? (this.#lacksTotal(slot, operation) ? TOO_MANY_COUNTER_ACTORS : undefined);
    if (refusal !== undefined) return plainEffect(refusal);
    if (before !== undefined && before.length > maxReplyBytes) return plainEffect(exceedsReplyLimit(before.length));
    const applied = conditionHolds(mutation, before);
    const copy = before && DetachedValue.copyOf(before, mutation.returnBefore === true);
    const outcome = { status: 'written', applied, before: copy } as const;
    const isDeletion = mutation.kind === 'delete';
    if (before === undefined && !hasFields && setsFirstTtl(mutation) && this.#replica.store.awaitsExpiry(key, wallMs))
      return plainEffect(outcome, [{ key, mutation }]);
    if (!applied && isPersist(mutation) && this.#replica.store.awaitsPersist(key, wallMs))
      return plainEffect(outcome, [{ key, mutation }]);
    if (!applied && !(isDeletion && rules.deletesMissingKeys)) return plainEffect(outcome);
    const repeats = hasFields && isDeletion && rules.repeatsDeletions;
    const stats = repeats ? collections.records.index!.statsOf(key)! : undefined;
    const error =
      stats && collections.refusalOfDeletions(stats.records - stats.fields + collections.deletionSize(slot, key));
    if (error !== undefined) return plainEffect({ status: 'refused', error });
    const resolved = asOf(resolveExpiry(mutation, before), wallMs);
    let changes = hasFields ? collections.changesFor(key, resolved, before, nowMs) : [{ key, mutation: resolved }];
    if (repeats) changes = [...collections.records.deletedOf(key).map(deletionOf), ...changes];
    if (policy.ttlMs) changes = withDefaultExpiry(changes, resolved, before, Math.floor(wallMs) + policy.ttlMs);
    return plainEffect(outcome, changes);
  }

  /** Whether the change is to a counter that has the totals of too many other actors to take one of this process. */
  #lacksTotal(slot: number, { key, mutation }: RecordChange): boolean {
    const { store } = this.#replica;
    return isCommutative(mutation) && !store.canIncrement(slot, store.hashOf(key), key, this.#self);
  }

  /** A key that is no longer a collection gets the reply of a plain `DUMP`. */
  #dumpInPages(transaction: SlotTransaction, { command, args }: Call, rules: Rules, wallMs: number): Effect {
    const { collections } = this.#replica;
    const { stamps, actor } = this.#host;
    const state = collections.stateOf(transaction.key, collectionTime(wallMs, stamps));
    const isCollection = state.visible.type !== undefined && this.#findString(state.key, wallMs) === undefined;
    const reply = collections.dumps.replyTo(args, isCollection ? state : undefined, actor);
    const expiryAtMs = isCollection ? pendingExpiryOf(state.stats!, state.nowMs) : NEVER;
    if (reply !== undefined) return plainEffect({ status: 'replied', reply, expiryAtMs });
    const plain = args.slice(0, 2);
    return this.#transact({ ...transaction, call: { command, args: plain }, commands: [plain] }, rules, wallMs);
  }

  /** Valid until the next call. */
  #findString(key: Uint8Array, wallMs: number): StoredValue | undefined {
    const { store } = this.#replica;
    const { ref } = store.seek(key);
    return ref !== NO_RECORD && store.records.isLive(ref, wallMs) ? this.#string.at(store, ref) : undefined;
  }

  #runnerNow(): TransactionRunner {
    const { collections, policy } = this.#replica;
    if (this.#runner?.cache !== collections.cache)
      this.#runner = new TransactionRunner(collections.cache, policy, this.#host);
    return this.#runner;
  }

  #run(transaction: Transaction & Pick<SlotTransaction, 'call'>, wallMs: number, maxReplyBytes = ANY_LENGTH): Run {
    const { store, collections } = this.#replica;
    const nowMs = collectionTime(wallMs, this.#host.stamps);
    const load = (key: Buffer): AccessedKey =>
      new AccessedKey(store, collections, collections.stateOf(key, nowMs), wallMs);
    if (transaction.call === undefined)
      return this.pacer.charging(() => this.#runnerNow().run(transaction, wallMs, load, maxReplyBytes));
    // A single command runs by the clock that expires its key. That of collections may be ahead.
    const isString = nowMs > wallMs && this.#findString(transaction.keys[0]!, wallMs) !== undefined;
    return this.#runnerNow().run(transaction, isString ? wallMs : nowMs, load, maxReplyBytes);
  }

  /** Releases the run's keys. If the changes exceed a limit, it sets the run's error and returns none. */
  #changesOf(
    { slot, call, observed }: SlotTransaction,
    run: Run,
    lastStamp: Stamp,
    rules: Rules,
  ): readonly RecordChange[] {
    const changes: RecordChange[] = [];
    let bytes = 0;
    for (const key of run.keys) {
      if (!key.mayHaveChanged || run.error !== undefined) continue;
      const ofKey = observed
        ? observedChangesOfKey(key, observed)
        : changesOfKey(key, lastStamp + changes.length, rules);
      if (typeof ofKey === 'string') run.error = ofKey;
      else
        for (const change of ofKey) {
          if (this.#lacksTotal(slot, change)) run.error = TOO_MANY_COUNTER_ACTORS.error;
          // Like a `SET`, a single command may be timestamped again to supersede what it has not read.
          const mutation = {
            ...change.mutation,
            madeAtMs: key.state.nowMs,
            isFinal: call === undefined || change.mutation.isFinal === true,
          };
          changes.push({ key: change.key, mutation });
          bytes += change.key.length + ('value' in mutation ? mutation.value.length : 0);
        }
      if (changes.length > MAX_RECORDS_OF_TRANSACTION)
        run.error ??= call ? this.#replica.collections.refusalOfDeletions(changes.length) : TOO_MANY_RECORDS;
    }
    // The changes of a transaction travel as one message, and those of a single command one by one.
    if (rules.hasPeers && call === undefined)
      run.error ??= memoryErrorOf(bytes, 0, this.#host.workingMemory.limits, LEADERLESS_BYTE_COPIES);
    this.#release(run, run.error === undefined && observed === undefined);
    return run.error === undefined ? changes : [];
  }

  #release({ keys }: Run, isStored: boolean): void {
    for (const key of keys) key.release(isStored);
    this.#replica.collections.cache.evict();
  }

  #effectOf(transaction: SlotTransaction, run: Run, changes: readonly RecordChange[]): Effect {
    const { key, slot, commands, isMulti, census } = transaction;
    if (run.error !== undefined && !isMulti && RUN_KEY_BY_KEY.has(knownCommand(commands[0]!)?.name))
      run.error = TOO_LARGE_TO_BE_ATOMIC;
    let cancel: (() => void) | undefined;
    return {
      outcome: outcomeOf(run, key),
      changes,
      discard: () => {
        for (const accessed of run.keys) accessed.undo();
        cancel?.();
      },
      publishingTo: sink => {
        const publishing = this.#publisher.begin(run.publications, slot, census !== undefined, sink);
        cancel = publishing.cancel;
        return publishing.sink;
      },
    };
  }
}

/** @param first the key that the transaction's session is about. */
function outcomeOf({ reply, error, refusedReplyBytes, keys }: Run, first?: Uint8Array): Outcome {
  if (refusedReplyBytes !== undefined) return exceedsReplyLimit(refusedReplyBytes);
  if (error !== undefined) return { status: 'refused', error };
  const otherKeys = [];
  let expiryAtMs = NEVER;
  for (const accessed of keys)
    if (first !== undefined && accessed.state.key.equals(first)) expiryAtMs = accessed.expiryAtMs;
    else otherKeys.push(accessed.state.key);
  return otherKeys.length === 0
    ? { status: 'replied', reply, expiryAtMs }
    : { status: 'replied', reply, expiryAtMs, otherKeys };
}

/**
 * The expiry of a changed collection that comes before the transaction's last timestamp. A field that is timestamped
 * after it would outlive the others, so the transaction must run after the expiry instead.
 */
function straddledExpiryOf({ keys }: Run, lastMs: number): number | undefined {
  return keys.find(
    ({ mayHaveChanged, type, expiryAtMs }) =>
      mayHaveChanged && type !== 'string' && expiryAtMs !== NEVER && expiryAtMs <= lastMs,
  )?.expiryAtMs;
}
