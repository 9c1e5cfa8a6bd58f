import type { KeyOperation } from '../../commands/core/key-operation.ts';
import { ANY_LENGTH, argumentCountOf, isWrite } from '../../commands/core/key-operation.ts';
import type { KeyspaceSelection } from '../../commands/ports/connection.ts';
import type { KeyedDatabase } from '../../engine/database.ts';
import type { KeyspaceEvents } from '../../engine-host/keyspace-events.ts';
import type { SessionState } from '../../engine-host/session-state.ts';
import { Fifo } from '../../lib/fifo.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { namesFields } from '../../records/crdt/named-fields.ts';
import { hasShortReply, Runs } from '../../records/runs.ts';
import { isCollection, type Outcome, type OutcomeSink } from '../../storage/operations/outcome.ts';
import { OPERATION_COST, type SharedBudget, type Waiter } from './shared-budget.ts';

/** An argument of a collection command: a field is a record. */
const ARGUMENT_COST = 8 << 10;
/** A field of a collection that a command may read as a whole. */
const SCANNED_FIELD_COST = 256;
/** The expected length of a reply shrinks by this factor with each shorter one. */
const REPLY_DECAY = 63 / 64;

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
 * The length of a reply is unknown in advance, so an operation accepts only one of a certain length. If the reply is
 * longer, the operation has no effect, and is repeated when the budget has room for it.
 */
export class OperationWindow {
  readonly runs = new Runs();
  readonly #host: WindowHost;
  readonly #connection: Pick<KeyspaceSelection, 'deadlineMs'>;
  readonly #client: Waiter;
  readonly #queued = new Fifo<WindowedOperation>();
  #cost = 0;
  #expectedReplyBytes = OPERATION_COST;
  #isStarting = false;

  constructor(host: WindowHost, connection: Pick<KeyspaceSelection, 'deadlineMs'>, client: Waiter) {
    this.#client = client;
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
    const { budget } = this.#host;
    const expectedBytes = this.#expectedReplyBytes;
    const limitBytes = this.#cost > 0 ? expectedBytes : budget.limitOfSoleReply(expectedBytes);
    const operation = knownBytes === 0 ? withReplyLimit(windowed.operation, limitBytes) : windowed.operation;
    windowed.limitBytes = operation === windowed.operation ? ANY_LENGTH : limitBytes;
    windowed.cost = costOf(database, operation, knownBytes || Math.min(expectedBytes, limitBytes));
    this.reserve(windowed.cost);
    if (operation.kind === 'write') budget.admitted.started(operation.db, operation.mutation);
    const { member, keyspaceEvents, clock } = this.#host;
    const reason = member.unavailableReason;
    try {
      if (reason !== undefined) windowed.complete({ status: 'unavailable', reason });
      else database.run(operation, keyspaceEvents.publishingAfterWrite(operation, windowed, clock), state, this.runs);
    } catch (error) {
      if (windowed.cost > 0) budget.endRepeat(knownBytes, this.#client);
      this.#release(windowed);
      throw error;
    }
  }

  completed(windowed: WindowedOperation, outcome: Outcome): void {
    this.#release(windowed);
    const { operation, limitBytes, knownBytes, sink } = windowed;
    const bytes = replyBytesOf(operation, outcome);
    // A quarter more, so that values of similar lengths need no second read. A refusal may have only an estimate.
    if (outcome.status !== 'refused')
      this.#expectedReplyBytes = Math.floor(
        Math.max(OPERATION_COST, 1.25 * bytes, REPLY_DECAY * this.#expectedReplyBytes),
      );
    const isWithheld = operation.kind === 'read' ? bytes <= operation.maxValueBytes : outcome.status === 'refused';
    if (bytes > limitBytes && isWithheld) {
      windowed.knownBytes = bytes;
      this.#queued.put(windowed);
    } else {
      sink.complete(outcome);
    }
    if (knownBytes > 0) this.#host.budget.endRepeat(knownBytes, this.#client);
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

  /** As in `SharedBudget`. */
  hold(bytes: number): void {
    this.#host.budget.hold(bytes, this.#client);
  }

  startQueued(): void {
    if (this.#queued.isEmpty || this.#isStarting) return;
    this.#isStarting = true;
    const { budget } = this.#host;
    for (let next = this.#queued.peek(); next && budget.admits(this.#cost); next = this.#queued.peek()) {
      if (next.knownBytes > 0 && !budget.tryRepeat(next.knownBytes, this.#client)) break;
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
  /** The longest reply that this attempt accepts. */
  limitBytes = ANY_LENGTH;
  /** The length of the reply, if the first attempt has found it too long. */
  knownBytes = 0;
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

/** @returns the same operation if its reply cannot be longer. */
function withReplyLimit(operation: KeyOperation, bytes: number): KeyOperation {
  if (operation.kind === 'read')
    return operation.maxValueBytes > bytes ? { ...operation, maxValueBytes: bytes } : operation;
  return bytes === ANY_LENGTH || hasShortReply(operation) ? operation : { ...operation, maxReplyBytes: bytes };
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
  if (outcome.status === 'refused') return outcome.replyBytes ?? 0;
  if (outcome.status === 'written' && operation.kind === 'write' && operation.mutation.returnBefore)
    return outcome.before?.length ?? 0;
  if (outcome.status !== 'read' || operation.kind !== 'read' || isCollection(outcome.found)) return 0;
  return operation.maxValueBytes > 0 ? (outcome.found?.length ?? 0) : 0;
}
