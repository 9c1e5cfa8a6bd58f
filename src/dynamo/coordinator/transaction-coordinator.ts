import {
  argumentCountOf,
  hasOneKey,
  isPastDeadline,
  type KeyOperation,
  needsNoReplica,
  type SlotTransaction,
  type WriteOperation,
} from '../../commands/core/key-operation.ts';
import { forEachLimit } from '../../lib/for-each-limit.ts';
import { asBuffer } from '../../lib/own-bytes.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import { transferMs } from '../../lib/transfer-ms.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { collectionTime } from '../../records/crdt/crdt-collections.ts';
import { fieldsMs, forwardedFieldsMs, MAX_KEYS_OF_TRANSACTION } from '../../records/crdt/limits.ts';
import { namesFields } from '../../records/crdt/named-fields.ts';
import { isPagedDump } from '../../records/crdt/paged-dumps.ts';
import { bytesAddedBy, type RecordChange } from '../../records/crdt/record-changes.ts';
import type { Effect, Rules } from '../../records/transactions/effect.ts';
import { overwrittenKeysOf } from '../../records/transactions/overwritten-keys.ts';
import { needsRead } from '../../storage/operations/mutation.ts';
import { type Outcome, type OutcomeSink, PAST_DEADLINE } from '../../storage/operations/outcome.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { STALL_MS } from '../keyspace/request-timers.ts';
import { type BulkWrites, LARGE_WRITE_RECORDS } from './bulk-writes.ts';
import { type FirstOwners, MAX_PAUSE_MS } from './first-owners.ts';
import { heldTotals } from './overwrites.ts';
import type { KeyRead, ReadContinuation, ReadResult } from './pending-read.ts';
import { type ForwardOperation, failureOf, type ReadCoordinator } from './read-coordinator.ts';
import type { ReadPurpose } from './read-quorum.ts';
import { isReady } from './replica-selection.ts';
import { LARGE_BYTES, type SendWindow } from './send-window.ts';
import type { WriteCoordinator } from './write-coordinator.ts';

/** A script may derive a new key from a counter or the time at each run, so the next one counts whatever it accesses. */
const MAX_DISCARDED_RUNS = 3;

const UNREAD_KEYS = 'the script keeps accessing new keys, which this node may lack while it catches up';
const CATCHING_UP = 'the first owner of this collection is catching up, and no other can be reached';
const TOO_SLOW = `the transaction would block its owner for over ${MAX_PAUSE_MS / 1000} s, and has changed nothing`;

export interface Routing {
  readonly firstOwners: FirstOwners;
  /** Takes over an operation whose slot moves to another coordinator before it has had any effect. */
  readonly forward: ForwardOperation;
  /** As in `Forwarder`. */
  readonly forwardElsewhere: (keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink, reason: string) => void;
}

interface Parts extends Routing {
  readonly reads: ReadCoordinator;
  readonly writes: WriteCoordinator;
  readonly bulk: BulkWrites;
  readonly window: SendWindow;
}

interface Pending<Operation = WriteOperation | SlotTransaction> {
  readonly keyspace: Keyspace;
  readonly operation: Operation;
  readonly sink: OutcomeSink;
  readonly startedMs: number;
  /** Whether every replica has responded to the read of its one key. */
  isReadEverywhere: boolean;
}

/**
 * Takes a transaction on one slot through its states. A mutation of one key is the smallest transaction.
 *
 *     read ──▶ queue ──▶ execute ──▶ commit
 *      ▲                  │  ▲ │
 *      └── unread keys ───┘  └─┘ the send window is full
 *
 * - `read` merges what R replicas have of its keys into the local store.
 * - `queue` lets other work take turns with long transactions and large writes.
 * - `execute` checks that this node still coordinates the slot, and runs it on the local records. That changes nothing,
 *   so it can be repeated, here or on another node.
 * - `commit` stores the changes and replicates them at W. From then on it never runs again.
 *
 * The last two are one step of the event loop. So a transaction is atomic on this coordinator, but not across
 * coordinators (`first-owners.ts`).
 */
export class TransactionCoordinator {
  readonly #context: ReplicationContext;
  readonly #parts: Parts;

  constructor(context: ReplicationContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** @param first the number of its keys that have been read already. */
  run(keyspace: Keyspace, operation: Pending['operation'], sink: OutcomeSink, first = 0): void {
    const pending = {
      keyspace,
      operation,
      sink,
      startedMs: this.#context.clock.monotonicMs(),
      isReadEverywhere: false,
    };
    const done = (result?: ReadResult): void => {
      pending.isReadEverywhere = result?.everyReplicaResponded === true;
      // In a sloppy keyspace a `DEL` proceeds without a read quorum, and its reply reflects the local state.
      if (result === undefined || result.status === 'found' || (keyspace.policy.sloppy && needsNoReplica(operation)))
        this.#queue(pending);
      else if (!this.hasMoved(keyspace, operation, sink)) sink.complete(failureOf(result));
    };
    if (operation.kind === 'write') return this.#readMutated(keyspace, operation, sink, done);
    if (operation.call === undefined) return this.#readAll(keyspace, operation, first, done);
    const { slot, key, readNeed: need, witnesses, call: fields, unconfirmedSinceMs } = operation;
    if (operation.isWrite) return this.#read(keyspace, { slot, key, need, witnesses, fields }, 'value', done);
    if (!isPagedDump(fields) && this.#hasForwardedLargeRead(keyspace, operation, sink)) return;
    this.#parts.reads.readBatched(keyspace, { slot, key, need, witnesses, fields, unconfirmedSinceMs }, done);
  }

  /**
   * Sends the read of a large collection to a node that need not fetch its fields. That is the one that writes it
   * (`recordDifferingFields`), unless that has been away and is catching up.
   */
  #hasForwardedLargeRead(keyspace: Keyspace, operation: SlotTransaction, sink: OutcomeSink): boolean {
    const { slot, key, readNeed } = operation;
    const { placement, collections, rebuild, freshness } = keyspace;
    const { firstOwners, forwardElsewhere } = this.#parts;
    const isBehind = rebuild.isPending(slot) || (operation.witnesses !== undefined && freshness.isCatchingUp);
    if ((placement.needOf(readNeed) === 1 && !isBehind) || operation.isFromFirstOwner) return false;
    // A node that is rebuilding cannot tell the size.
    if (!collections.isLarge(slot, key) && !rebuild.isPending(slot)) return false;
    if (this.#context.clusterVersion() < SINCE.largeCollections) return false;
    if (this.hasMoved(keyspace, { ...operation, needsFirstOwner: true }, sink)) return true;
    if (!freshness.isCatchingUp || firstOwners.firstOwnerOf(keyspace, slot) !== this.#context.here) return false;
    if (placement.localReplicasOf(slot).filter(isReady).length <= placement.needOf(readNeed)) return false;
    forwardElsewhere(keyspace, { ...operation, needsFirstOwner: false }, sink, CATCHING_UP);
    return true;
  }

  /** Whether the write is a plain `SET` that need not read first. */
  isBlind(keyspace: Keyspace, operation: WriteOperation): boolean {
    const { slot, key, need, mutation } = operation;
    // It must observe the increments that this node has missed (`overwrites.ts`).
    const overwritesCounter = (): boolean =>
      heldTotals(keyspace, slot, key) !== undefined && keyspace.placement.needOf(need) > 1;
    return !needsRead(mutation) && !overwritesCounter() && !this.#delaysBlindWrite(keyspace, operation);
  }

  /** Whether an overwrite must read first, because this node is catching up. */
  #delaysBlindWrite(keyspace: Keyspace, { slot, readNeed }: Pending['operation']): boolean {
    return !readsQuorum(keyspace, readNeed) && keyspace.delaysBlindWrites(slot);
  }

  /**
   * Forwards the operation if another node has become its coordinator. The local records may then be stale. It also ends
   * one that is past its deadline.
   */
  hasMoved(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink): boolean {
    const { firstOwners, forward } = this.#parts;
    if (isPastDeadline(operation, this.#context.clock)) {
      sink.complete(PAST_DEADLINE);
      return true;
    }
    const route = firstOwners.routeOf(keyspace, operation);
    const isHere = keyspace.placement.ownsSlot(operation.slot) && route !== 'wait' && route?.isSelf !== false;
    if (!isHere) forward(keyspace, operation, sink);
    return !isHere;
  }

  #readMutated(keyspace: Keyspace, operation: WriteOperation, sink: OutcomeSink, done: ReadsDone): void {
    if (this.isBlind(keyspace, operation)) return done();
    const { slot, key, mutation } = operation;
    // A plain `SET` must observe what W replicas have, and returns nothing that its session depends on.
    const isPlain = !needsRead(mutation);
    const need = isPlain ? operation.need : operation.readNeed;
    const witnesses = isPlain ? undefined : operation.witnesses;
    const fields = this.#keepsFields(operation) ? undefined : 'all';
    // The read is slow too if a replica lacks many of the fields.
    if (fields === 'all') sink.extendDeadline?.(forwardedFieldsMs(keyspace.collections.deletionSize(slot, key)));
    const purpose = mutation.kind === 'delete' ? 'removal' : 'value';
    this.#read(keyspace, { slot, key, need, witnesses, fields }, purpose, done);
  }

  /** `EXPIRE` deletes the fields too if its time has passed when the read completes. */
  #keepsFields({ mutation }: WriteOperation): boolean {
    if (mutation.kind !== 'expire') return false;
    const { clock, stamps, limits } = this.#context;
    return mutation.atMs === NEVER || mutation.atMs > collectionTime(clock.wallMs(), stamps) + limits.requestTimeoutMs;
  }

  #readAll(keyspace: Keyspace, operation: SlotTransaction, first: number, done: ReadsDone): void {
    const { slot, keys, need, readNeed, witnesses } = operation;
    const overwritten = overwrittenKeysOf(operation);
    const isBlind = keyspace.placement.needOf(need) === 1 && !this.#delaysBlindWrite(keyspace, operation);
    let failure: ReadResult | undefined;
    const readKey = (key: Buffer, next: () => void): void => {
      const isOverwritten = overwritten.has(keyName(key));
      if (failure !== undefined || !keyspace.placement.ownsSlot(slot) || (isOverwritten && isBlind)) return next();
      // Like a plain `SET`, an overwrite must follow what W replicas have, and does not depend on the session.
      const level = isOverwritten ? { need } : { need: readNeed, witnesses };
      this.#read(keyspace, { slot, key, fields: 'all', ...level }, 'value', result => {
        if (result.status !== 'found') failure ??= result;
        next();
      });
    };
    forEachLimit(keys.slice(first), MAX_KEYS_OF_TRANSACTION, readKey, () => done(failure));
  }

  /** While this node may lack acknowledged writes, a read that precedes a decision waits for the other owners. */
  #read(keyspace: Keyspace, read: KeyRead, purpose: ReadPurpose, done: ReadContinuation): void {
    const { reads } = this.#parts;
    const owners = readsQuorum(keyspace, read.need) ? 'none' : keyspace.freshness.ownersToRead(read.slot);
    const isWidened = owners === 'all' && read.need === 'local-one';
    reads.read(keyspace, isWidened ? { ...read, need: 'one' } : read, owners === 'none' ? purpose : 'newest', done);
  }

  #queue(pending: Pending): void {
    const { keyspace, operation, sink } = pending;
    const { pacer } = keyspace.transactions;
    if (hasOneKey(operation) || !pacer.isPaused)
      return this.#parts.bulk.run(this.#recordsOf(pending), sink, () => this.#execute(pending));
    pacer.whenFree(() => {
      // The transactions that wait behind this one are not overdue.
      this.#context.timers.completed(pending.startedMs);
      this.#queue(pending);
    });
  }

  /** How many records it writes. Only running a command shows that, and the reads of a pipeline may complete at once. */
  #recordsOf({ keyspace: { collections }, operation }: Pending): number | 'unknown' {
    const { slot, key } = operation;
    if (operation.kind === 'write') return this.#keepsFields(operation) ? 0 : collections.deletionSize(slot, key);
    if (!operation.isWrite || !this.#parts.bulk.isBusy) return 0;
    const keys = operation.call && namesFields(operation.call) ? [] : operation.keys;
    const fields = keys.reduce((sum, each) => sum + collections.deletionSize(slot, each), 0);
    return Math.max(argumentCountOf(operation), fields) >= LARGE_WRITE_RECORDS ? 'unknown' : 0;
  }

  #execute(pending: Pending): void {
    const { keyspace, operation, sink } = pending;
    if (this.hasMoved(keyspace, operation, sink)) return;
    const { slot } = operation;
    const { clock } = this.#context;
    const fullSinceMs = this.#parts.window.isFull(keyspace, slot) ? clock.monotonicMs() : undefined;
    const effect = keyspace.transactions.run(operation, this.#rulesOf(pending));
    if (effect.awaitLoad) return effect.awaitLoad(sink, () => this.#execute(pending));
    if (operation.kind === 'transaction' && this.#hasUnreadKeys({ ...pending, operation }, effect)) return;
    // A long run ends the term and starts over, so it could find the window full each time.
    const mayWait = fullSinceMs !== undefined && clock.monotonicMs() - fullSinceMs < STALL_MS / 2;
    if (mayWait && effect.changes.some(change => isLarge(keyspace, change))) {
      effect.discard();
      this.#awaitWindow(pending);
    } else if (!this.#isTooLate(pending, effect)) this.#commit(pending, effect);
  }

  #rulesOf(pending: Pending): Rules {
    const { policy, placement } = pending.keyspace;
    const { need, readNeed } = pending.operation;
    return {
      hasPeers: this.#context.peers.length > 1,
      deletesMissingKeys: !this.#isMissingEverywhere(pending),
      deletesMissingFields: false,
      // Blocking read repair at R ≥ W has spread the tombstones far enough.
      repeatsDeletions: placement.needOf(need) > (policy.readRepair === 'blocking' ? placement.needOf(readNeed) : 1),
    };
  }

  /**
   * A `DEL` that finds nothing may skip the tombstone only if no member can have the key. A replica that did not respond
   * may have it, and so may a fallback replica, which is not queried, or a former owner. An existing tombstone must be
   * rewritten too: it may be under-replicated, and losing its replicas would resurrect the value.
   */
  #isMissingEverywhere({ keyspace, operation, isReadEverywhere }: Pending): boolean {
    if (!isReadEverywhere || operation.kind !== 'write' || operation.mutation.kind !== 'delete') return false;
    const { policy, store, collections, placement, mayHaveUnownedRecords } = keyspace;
    const { slot, key } = operation;
    const isOwnedByAll = this.#context.peers.length === placement.replicaCount;
    if (policy.sloppy || (mayHaveUnownedRecords.has(slot) && !isOwnedByAll)) return false;
    return !collections.has(slot, key) && store.seek(key).ref === NO_RECORD;
  }

  /** Discards the run of a script that has accessed keys which it did not declare, and starts over with those. */
  #hasUnreadKeys(pending: Pending<SlotTransaction>, effect: Effect): boolean {
    const { keyspace, operation, sink } = pending;
    const { slot, keys, witnesses, discardedRuns = 0 } = operation;
    const unread = keyspace.isSoleReplica ? [] : undeclaredKeysOf(operation, effect.outcome);
    if (unread.length === 0) return false;
    if (discardedRuns >= MAX_DISCARDED_RUNS) {
      if (witnesses === undefined && keyspace.freshness.ownersToRead(slot) === 'none') return false;
      effect.discard();
      sink.complete({ status: 'unavailable', reason: UNREAD_KEYS });
      return true;
    }
    sink.extendDeadline?.((discardedRuns + 1) * this.#context.limits.requestTimeoutMs);
    // The operation keeps what is known: after a long run, it waits for a new term and starts over.
    const declared = { ...operation, keys: [...keys, ...unread], discardedRuns: discardedRuns + 1 };
    if (this.#isTooLate({ ...pending, operation: declared }, effect)) return true;
    effect.discard();
    this.run(keyspace, declared, sink, keys.length);
    return true;
  }

  #awaitWindow(pending: Pending): void {
    const { keyspace, operation, sink } = pending;
    const { window } = this.#parts;
    window.wait(keyspace, operation.slot, sink, () =>
      keyspace.transactions.pacer.whenFree(() => {
        if (window.isFull(keyspace, operation.slot)) this.#awaitWindow(pending);
        else this.#execute(pending);
      }),
    );
  }

  /**
   * Whether the transaction has run for so long, or its changes would take so long to store, that another owner may
   * decide meanwhile. It is then discarded, and starts over or fails.
   */
  #isTooLate({ keyspace, operation, sink }: Pending, effect: Effect): boolean {
    const { changes } = effect;
    if (changes.length === 0) return false;
    const { firstOwners, forward } = this.#parts;
    // Storing records is faster than their whole replication, for which these timeouts allow.
    const commitMs = fieldsMs(changes.length) / 2 + transferMs(bytesAddedBy(changes) ?? 0) / 10;
    const verdict = firstOwners.mayCommit(keyspace, operation, commitMs);
    if (verdict === 'yes') return false;
    effect.discard();
    if (verdict === 'never') sink.complete({ status: 'unavailable', reason: TOO_SLOW });
    else {
      sink.extendDeadline?.(firstOwners.pauseMs);
      forward(keyspace, operation, sink);
    }
    return true;
  }

  #commit({ keyspace, operation, sink }: Pending, effect: Effect): void {
    const { writes, bulk } = this.#parts;
    const { slot, key, need } = operation;
    const { outcome, changes } = effect;
    if (changes.length === 0) return effect.publishingTo(sink).complete(outcome);
    if (operation.kind === 'write' && changes.length === 1 && changes[0]!.key === key)
      return writes.write(keyspace, slot, key, changes[0]!.mutation, need, outcome, sink);
    // The queue has charged the records of a mutation.
    if (operation.kind === 'transaction') bulk.charge(changes.length);
    if (changes.length >= LARGE_WRITE_RECORDS) sink.extendDeadline?.(forwardedFieldsMs(changes.length));
    writes.writeAll(keyspace, slot, changes, need, outcome, effect.publishingTo(sink), () => effect.discard());
  }
}

/** Gets a failure, or the result for a single key. */
type ReadsDone = (result?: ReadResult) => void;

/** Whether a read at this level finds every acknowledged write, whatever this node has missed. */
function readsQuorum({ policy, placement }: Keyspace, level: ReplicaCount): boolean {
  return policy.policy === 'quorum' && placement.needOf(level) > 1;
}

function undeclaredKeysOf({ keys }: SlotTransaction, outcome: Outcome): readonly Buffer[] {
  if (outcome.status !== 'replied' || outcome.otherKeys === undefined) return [];
  const declared = new Set(keys.map(key => keyName(key)));
  return outcome.otherKeys.flatMap(key => (declared.has(keyName(key)) ? [] : asBuffer(key)));
}

/** A new expiry is sent with its value. */
function isLarge({ store }: Keyspace, { key, mutation }: RecordChange): boolean {
  if (mutation.kind !== 'expire') return 'value' in mutation && mutation.value.length >= LARGE_BYTES;
  const { ref } = store.seek(key);
  return ref !== NO_RECORD && store.records.valueLength(ref) >= LARGE_BYTES;
}
