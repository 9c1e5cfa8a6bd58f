import type { Peer } from '../cluster/peers/peer.ts';
import { type KeyOperation, valueBytesOf } from '../commands/core/key-operation.ts';
import type { Outcome, OutcomeSink } from '../storage/operations/outcome.ts';
import { namesDeletedBy } from './crdt/named-fields.ts';

/** A run ends at this many operations or bytes, so that its message is short enough to overtake large values. */
const MAX_RUN_OPERATIONS = 64;
const MAX_RUN_BYTES = 16_384;

/** A keyspace whose writes go to other nodes. */
export interface RunForwarder {
  forwardRun(run: Run): void;
}

/**
 * The operations that one socket read has for one owner. They travel as one message, with one timer and one reply. The
 * owner runs those of a slot in order, so the connection need not wait between them.
 */
export class Run implements OutcomeSink {
  readonly forwarder: RunForwarder;
  readonly owner: Peer;
  readonly operations: KeyOperation[] = [];
  /** Those of the operations' keys and values. */
  #bytes = 0;
  readonly #sinks: OutcomeSink[] = [];

  constructor(forwarder: RunForwarder, owner: Peer) {
    this.forwarder = forwarder;
    this.owner = owner;
  }

  /** Only the last operation may have a long reply. @returns whether another may follow. */
  add(operation: KeyOperation, sink: OutcomeSink): boolean {
    this.operations.push(operation);
    this.#sinks.push(sink);
    this.#bytes += operation.key.length + valueBytesOf(operation);
    return this.operations.length < MAX_RUN_OPERATIONS && this.#bytes < MAX_RUN_BYTES && hasShortReply(operation);
  }

  countOn(slot: number): number {
    let count = 0;
    for (const operation of this.operations) if (operation.slot === slot) count++;
    return count;
  }

  sinkOf(index: number): OutcomeSink {
    return this.#sinks[index]!;
  }

  /** Gives every operation this outcome. */
  complete(outcome: Outcome): void {
    for (const sink of this.#sinks) sink.complete(outcome);
  }
}

/** The sink of one forwarded operation, given that of its message. */
export function sinkOf(ofMessage: OutcomeSink, index: number): OutcomeSink {
  return ofMessage instanceof Run ? ofMessage.sinkOf(index) : ofMessage;
}

/** The runs of one connection. They form between `open` and `submit`. */
export class Runs {
  #open: Run[] = [];
  #isOpen = false;

  open(): void {
    this.#isOpen = true;
  }

  /** The open run that has an operation on the slot. Any other on that slot must follow it there. */
  runOf(forwarder: unknown, slot: number): Run | undefined {
    for (const run of this.#open) if (run.forwarder === forwarder && run.countOn(slot) > 0) return run;
    return undefined;
  }

  /** The open run for this owner, which may be a new one; undefined outside a socket read. */
  runTo(forwarder: RunForwarder, owner: Peer): Run | undefined {
    if (!this.#isOpen) return undefined;
    for (const run of this.#open) if (run.owner === owner && run.forwarder === forwarder) return run;
    const run = new Run(forwarder, owner);
    this.#open.push(run);
    return run;
  }

  add(run: Run, operation: KeyOperation, sink: OutcomeSink): void {
    if (run.add(operation, sink)) return;
    this.#open = this.#open.filter(each => each !== run);
    run.forwarder.forwardRun(run);
  }

  /** @returns whether there was a run. */
  submit(): boolean {
    this.#isOpen = false;
    if (this.#open.length === 0) return false;
    for (const run of this.#open.splice(0)) run.forwarder.forwardRun(run);
    return true;
  }
}

/** Whether the reply is known to be about as short as the request. */
export function hasShortReply(operation: KeyOperation): boolean {
  if (operation.kind === 'write') return operation.mutation.kind === 'add' || operation.mutation.returnBefore !== true;
  const call = operation.kind === 'transaction' ? operation.call : undefined;
  return call !== undefined && (call.command?.mayGrow === true || namesDeletedBy(call) !== undefined);
}
