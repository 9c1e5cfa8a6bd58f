import type { KeyspaceSelection } from '../../commands/core/connection.ts';
import type { KeyOperation } from '../../commands/core/key-operation.ts';
import { argumentCountOf, isWrite } from '../../commands/core/key-operation.ts';
import { namesFields } from '../../keyspaces/crdt/named-fields.ts';
import type { KeyedDatabase } from '../../keyspaces/database.ts';
import type { KeyspaceEvents } from '../../keyspaces/keyspace-events.ts';
import { Runs } from '../../keyspaces/runs.ts';
import type { SessionState } from '../../keyspaces/session-state.ts';
import { Fifo } from '../../lib/fifo.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { isCollection, type Outcome, type OutcomeSink } from '../../storage/operations/outcome.ts';
import { AdmittedValues } from './admitted-values.ts';

// Costs are in bytes. The work for an operation or a field is counted as the bytes that take about as long to replicate.
const NODE_BUDGET = 16 << 20;
/** One connection gets at most this fraction of the budget. */
const MIN_SHARES = 2;
export const OPERATION_COST = 4 << 10;
/** An argument of a collection command: a field is a record. */
const ARGUMENT_COST = 8 << 10;
/** A field of a collection that a command may read as a whole. */
const SCANNED_FIELD_COST = 256;
/** The expected length of a reply shrinks by this factor with each shorter one. */
const REPLY_DECAY = 63 / 64;

/** What the windows of a node share. */
export class SharedBudget {
  /** The connections that have operations in flight. */
  connections = 0;
  /** The cost of all operations in flight. */
  cost = 0;
  readonly admitted = new AdmittedValues();

  /** Whether a connection may add to its operations in flight, which have this cost. */
  admits(own: number): boolean {
    return own === 0 || (this.cost < NODE_BUDGET && own < NODE_BUDGET / Math.max(MIN_SHARES, this.connections));
  }
}

export interface WindowHost {
  readonly budget: SharedBudget;
  readonly clock: Clock;
  readonly keyspaceEvents: KeyspaceEvents;
  /** A node that is no longer a member has a reason, and serves no keys. */
  readonly member: { readonly unavailableReason: string | undefined };
}

/**
 * Flow control for one connection's operations on keys. The node's budget is divided equally among the connections that
 * have operations in flight, and each may always have one. So a burst waits in its clients' sockets, and the queues
 * between nodes stay short for everyone else. The bytes of arguments have their own limit, `RequestMemory`.
 *
 * The length of a reply is unknown in advance. A read that is not alone in the window therefore accepts only a value as
 * long as the connection's recent ones. If the value is longer, the read is repeated once the window has room for it.
 */
export class OperationWindow {
  readonly runs = new Runs();
  readonly #host: WindowHost;
  readonly #connection: Pick<KeyspaceSelection, 'deadlineMs'>;
  readonly #queued = new Fifo<WindowedOperation>();
  #cost = 0;
  #expectedReplyBytes = OPERATION_COST;
  #isStarting = false;

  constructor(host: WindowHost, connection: Pick<KeyspaceSelection, 'deadlineMs'>) {
    this.#host = host;
    this.#connection = connection;
  }

  /** Whether the connection's next command must wait until an operation has completed. */
  get isFull(): boolean {
    return !this.#host.budget.admits(this.#cost) || !this.#queued.isEmpty;
  }

  /** Starts the operation now, or when earlier ones have completed. */
  run(database: KeyedDatabase, operation: KeyOperation, sink: OutcomeSink, state: SessionState | undefined): void {
    const { deadlineMs } = this.#connection;
    const bounded = deadlineMs === undefined || !isWrite(operation) ? operation : { ...operation, deadlineMs };
    const windowed = new WindowedOperation(this, database, bounded, sink, state);
    if (this.isFull) this.#queued.put(windowed);
    else this.#start(windowed);
  }

  #start(windowed: WindowedOperation): void {
    const { database, state, knownBytes } = windowed;
    let { operation } = windowed;
    const replyBytes = knownBytes ?? this.#expectedReplyBytes;
    const isAlone = this.#cost === 0;
    if (operation.kind === 'read' && !isAlone && knownBytes === undefined && operation.maxValueBytes > replyBytes) {
      operation = { ...operation, maxValueBytes: replyBytes };
      windowed.limitBytes = replyBytes;
    }
    windowed.cost = costOf(database, operation, replyBytes);
    this.reserve(windowed.cost);
    if (operation.kind === 'write') this.#host.budget.admitted.started(operation.db, operation.mutation);
    const { member, keyspaceEvents, clock } = this.#host;
    const reason = member.unavailableReason;
    try {
      if (reason !== undefined) windowed.complete({ status: 'unavailable', reason });
      else database.run(operation, keyspaceEvents.publishingAfterWrite(operation, windowed, clock), state, this.runs);
    } catch (error) {
      this.#release(windowed);
      throw error;
    }
  }

  completed(windowed: WindowedOperation, outcome: Outcome): void {
    this.#release(windowed);
    const { operation, limitBytes, sink } = windowed;
    const bytes = replyBytesOf(operation, outcome);
    // A quarter more, so that values of similar lengths need no second read.
    this.#expectedReplyBytes = Math.floor(
      Math.max(OPERATION_COST, 1.25 * bytes, REPLY_DECAY * this.#expectedReplyBytes),
    );
    if (operation.kind === 'read' && bytes > (limitBytes ?? bytes) && bytes <= operation.maxValueBytes) {
      windowed.knownBytes = bytes;
      windowed.limitBytes = undefined;
      this.#queued.put(windowed);
    } else {
      sink.complete(outcome);
    }
    this.startQueued();
  }

  #release(windowed: WindowedOperation): void {
    if (windowed.cost === 0) return;
    this.release(windowed.cost);
    windowed.cost = 0;
  }

  /** Also for work in flight that is no operation. Its owner calls `release`, and then `startQueued`. */
  reserve(cost: number): void {
    if (this.#cost === 0) this.#host.budget.connections++;
    this.#cost += cost;
    this.#host.budget.cost += cost;
  }

  release(cost: number): void {
    this.#cost -= cost;
    this.#host.budget.cost -= cost;
    if (this.#cost === 0) this.#host.budget.connections--;
  }

  startQueued(): void {
    if (this.#queued.isEmpty || this.#isStarting) return;
    this.#isStarting = true;
    for (let next = this.#queued.peek(); next && this.#host.budget.admits(this.#cost); next = this.#queued.peek()) {
      this.#queued.drop();
      this.#start(next);
    }
    this.#isStarting = false;
  }
}

class WindowedOperation implements OutcomeSink {
  readonly database: KeyedDatabase;
  readonly operation: KeyOperation;
  readonly sink: OutcomeSink;
  readonly state: SessionState | undefined;
  /** 0 unless it is in flight. */
  cost = 0;
  /** For a read: the longest value that this attempt accepts, and the length that the first attempt has found. */
  limitBytes: number | undefined;
  knownBytes: number | undefined;
  readonly #window: OperationWindow;

  constructor(
    window: OperationWindow,
    database: KeyedDatabase,
    operation: KeyOperation,
    sink: OutcomeSink,
    state: SessionState | undefined,
  ) {
    this.#window = window;
    this.database = database;
    this.operation = operation;
    this.sink = sink;
    this.state = state;
  }

  complete(outcome: Outcome): void {
    this.#window.completed(this, outcome);
  }
}

function costOf({ collections }: KeyedDatabase, operation: KeyOperation, replyBytes: number): number {
  if (operation.kind === 'read') return Math.max(OPERATION_COST, Math.min(operation.maxValueBytes, replyBytes));
  if (operation.kind === 'write') return operation.mutation.returnBefore ? replyBytes : OPERATION_COST;
  const { call, slot, key } = operation;
  const scanned = call === undefined || namesFields(call) ? 0 : collections.fieldCount(slot, key);
  return replyBytes + ARGUMENT_COST * argumentCountOf(operation) + SCANNED_FIELD_COST * scanned;
}

/** The length of the value or reply that the operation has asked for. */
function replyBytesOf(operation: KeyOperation, outcome: Outcome): number {
  if (outcome.status === 'replied') return outcome.reply.length;
  if (outcome.status === 'written' && operation.kind === 'write' && operation.mutation.returnBefore)
    return outcome.before?.length ?? 0;
  if (outcome.status !== 'read' || operation.kind !== 'read' || isCollection(outcome.found)) return 0;
  return operation.maxValueBytes > 0 ? (outcome.found?.length ?? 0) : 0;
}
