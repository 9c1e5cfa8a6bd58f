import { isWrite, type KeyOperation, valueBytesOf } from '../../commands/core/key-operation.ts';
import { NO_MEMORY_FOR_REPLY, replyTooLong } from '../../commands/syntax/errors.ts';
import { Fifo } from '../../lib/fifo.ts';
import type { SlotCounts } from '../../protocol/redis/slot-counts.ts';
import { DetachedValue } from '../../storage/operations/detached-value.ts';
import { isCollection, type Outcome, type OutcomeSink, READ_NOTHING } from '../../storage/operations/outcome.ts';
import type { ClientAccount } from './client-account.ts';

/** What a command needs from its connection. */
export interface MultiKeyHost {
  /** The connection's operations in flight, by slot. */
  readonly inFlight: SlotCounts;
  /** The limit on the bytes of values in one reply. */
  readonly maxReplyBytes: number;
  readonly account: ClientAccount;
  run(operation: KeyOperation, sink: OutcomeSink): void;
  /** The number of the key's fields on this node. A write may delete each of them. */
  fieldCount(operation: KeyOperation): number;
  /** Calls `resume` in a later event-loop iteration. */
  pause(command: MultiKeyCommand): void;
  /** Called when an operation completes asynchronously. */
  onProgress(): void;
}

/** The limit on one command's operations in flight. */
const MAX_IN_PROGRESS = 1024;
/**
 * The limit on their total bytes, unless there is only one. An operation's timeout allows only for its own transfer,
 * and a link with a full queue rejects messages.
 */
const MAX_BYTES_IN_PROGRESS = 8 << 20;
/**
 * The limit on one command's operations that complete locally in one event-loop iteration. Each deleted field counts as
 * one.
 */
const MAX_COMPLETED_PER_SLICE = 1024;

/**
 * The operations of one multi-key command, which share a reply. Operations in flight and operations per event-loop
 * iteration are bounded, so that a command with a million keys does not starve other clients. The connection's later
 * commands wait on all of its slots from the start.
 */
export class MultiKeyCommand {
  readonly #slots: Uint16Array;
  readonly #operationOf: (index: number) => KeyOperation;
  readonly #host: MultiKeyHost;
  readonly #done: (outcomes: Outcome[]) => void;
  readonly #outcomes: Outcome[];
  /** Operations created so far. A million at once would be expensive to garbage-collect. */
  #created = 0;
  /** Operations created but not started. */
  readonly #waiting = new Fifo<Part>();
  #inProgress = 0;
  #bytesInProgress = 0;
  /** Bytes of the values found so far. */
  #foundBytes = 0;
  /** The outcome of the whole command, if its values exceed the limit. */
  #refusal: Outcome | undefined;
  #completedInSlice = 0;
  #isStarting = false;
  /** Whether the next operations wait for a later event-loop iteration. */
  #isPaused = false;

  /**
   * @param slots the slot of each operation.
   * @param done gets the outcomes in the same order, once all operations have completed.
   */
  constructor(
    slots: Uint16Array,
    operationOf: (index: number) => KeyOperation,
    host: MultiKeyHost,
    done: (outcomes: Outcome[]) => void,
  ) {
    this.#slots = slots;
    this.#operationOf = operationOf;
    this.#host = host;
    this.#done = done;
    this.#outcomes = new Array(slots.length);
    for (const slot of slots) host.inFlight.add(slot);
  }

  get hasUnstarted(): boolean {
    return this.#created < this.#slots.length || !this.#waiting.isEmpty;
  }

  /** Starts as many operations as this iteration allows. */
  resume(): void {
    this.#completedInSlice = 0;
    this.#isPaused = false;
    this.#startSome();
  }

  completed({ index, operation, bytes, fields }: Part, outcome: Outcome): void {
    this.#inProgress--;
    this.#bytesInProgress -= bytes;
    const again = this.#refusal === undefined ? readAgain(operation, outcome) : undefined;
    if (again === undefined) {
      this.#host.inFlight.remove(operation.slot);
      this.#outcomes[index] = this.#refusal ?? this.#detach(outcome, operation);
    } else {
      this.#waiting.put(new Part(this, index, again));
    }
    if (this.#isStarting) {
      this.#completedInSlice += 1 + fields;
    } else {
      if (!this.#isPaused) this.#startSome();
      this.#host.onProgress();
    }
  }

  #startSome(): void {
    this.#isStarting = true;
    let next = this.#next();
    for (; next !== undefined && this.#mayStart(next); next = this.#next()) {
      this.#waiting.drop();
      this.#inProgress++;
      this.#bytesInProgress += next.bytes;
      if (isWrite(next.operation)) next.fields = this.#host.fieldCount(next.operation);
      if (this.#refusal === undefined) this.#host.run(next.operation, next);
      else next.complete(this.#refusal);
    }
    this.#isStarting = false;
    // Pause even after the last operation, so that a pipeline of such commands does not starve other clients.
    this.#isPaused = this.#completedInSlice >= MAX_COMPLETED_PER_SLICE;
    if (this.#isPaused) this.#host.pause(this);
    else if (this.#inProgress === 0) {
      this.#setFoundBytes(0);
      this.#done(this.#outcomes);
    }
  }

  /** Copies a found value, because the original is valid only during this call. */
  #detach(outcome: Outcome, operation: KeyOperation): Outcome {
    if (outcome.status !== 'read' || outcome.found === undefined) return outcome;
    const wantsValue = operation.kind === 'read' && operation.maxValueBytes > 0;
    // As in Redis, MGET returns nil for other types.
    if (wantsValue && isCollection(outcome.found)) return READ_NOTHING;
    const bytes = this.#foundBytes + (wantsValue ? outcome.found.length : 0);
    if (bytes > this.#host.maxReplyBytes) return this.#refuse(replyTooLong(this.#host.maxReplyBytes, bytes));
    if (!this.#setFoundBytes(bytes)) return this.#refuse(NO_MEMORY_FOR_REPLY);
    return { status: 'read', found: DetachedValue.copyOf(outcome.found, wantsValue) };
  }

  /** @returns false if working memory is lacking. */
  #setFoundBytes(bytes: number): boolean {
    if (!this.#host.account.resizeReply(this.#foundBytes, bytes)) return false;
    this.#foundBytes = bytes;
    return true;
  }

  /** Releases the values found so far (invariant 10). */
  #refuse(error: string): Outcome {
    this.#setFoundBytes(0);
    this.#refusal = { status: 'refused', error };
    this.#outcomes.fill(this.#refusal);
    return this.#refusal;
  }

  /** The first operation that has not been started. */
  #next(): Part | undefined {
    if (this.#waiting.isEmpty && this.#created < this.#slots.length) {
      const index = this.#created++;
      this.#waiting.put(new Part(this, index, this.#operationOf(index)));
    }
    return this.#waiting.peek();
  }

  #mayStart({ bytes }: Part): boolean {
    if (this.#completedInSlice >= MAX_COMPLETED_PER_SLICE) return false;
    if (this.#inProgress === 0) return true;
    return this.#inProgress < MAX_IN_PROGRESS && this.#bytesInProgress + bytes <= MAX_BYTES_IN_PROGRESS;
  }
}

/** One operation of a command. */
class Part implements OutcomeSink {
  readonly index: number;
  readonly operation: KeyOperation;
  readonly bytes: number;
  /** For a write: the number of fields that its key had on this node when it started. */
  fields = 0;
  readonly #command: MultiKeyCommand;

  constructor(command: MultiKeyCommand, index: number, operation: KeyOperation) {
    this.#command = command;
    this.index = index;
    this.operation = operation;
    this.bytes = bytesOf(operation);
  }

  complete(outcome: Outcome): void {
    this.#command.completed(this, outcome);
  }
}

/** An upper bound on the bytes that an operation exchanges with other nodes, excluding metadata. */
function bytesOf(operation: KeyOperation): number {
  return operation.key.length + (operation.kind === 'read' ? operation.maxValueBytes : valueBytesOf(operation));
}

/**
 * The longest value that each of `reads` concurrent reads returns directly. For a longer value a read returns only the
 * length, and is repeated once the byte budget allows.
 */
export function firstReadMaxBytes(reads: number): number {
  return Math.floor(MAX_BYTES_IN_PROGRESS / 2 / Math.min(reads, MAX_IN_PROGRESS));
}

/** The second read of a value that was too long for the first. Undefined if none is needed. */
function readAgain(operation: KeyOperation, outcome: Outcome): KeyOperation | undefined {
  if (operation.kind !== 'read' || operation.maxValueBytes === 0 || outcome.status !== 'read') return undefined;
  const { found } = outcome;
  if (!(found instanceof DetachedValue) || found.hasValue) return undefined;
  return { ...operation, maxValueBytes: found.length };
}
