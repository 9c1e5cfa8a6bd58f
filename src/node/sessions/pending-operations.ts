import type { ReadReply, WriteReply } from '../../commands/core/context.ts';
import { MINUS } from '../../resp/ascii.ts';
import { BY_REFERENCE_BYTES } from '../../resp/reply-buffer.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import { isCollection, type Outcome, type OutcomeSink } from '../../store/operations/outcome.ts';
import { WRONG_TYPE } from '../../store/records/value-type.ts';
import type { ClientCounters } from './client-counters.ts';
import type { PendingReply } from './reply-queue.ts';
import type { SlotCounts } from './slot-counts.ts';

// These are classes rather than closures, because quorum reads and writes create many of them.

/** An operation in flight. The connection's later commands on the same slot wait for it. */
export class RunningOperation implements OutcomeSink {
  /** True once the call that started the operation has returned, so that completion must be reported. */
  reportsProgress = false;
  readonly #inFlight: SlotCounts;
  readonly #slot: number;
  readonly #sink: OutcomeSink;
  readonly #onProgress: () => void;

  constructor(inFlight: SlotCounts, slot: number, sink: OutcomeSink, onProgress: () => void) {
    this.#inFlight = inFlight;
    this.#slot = slot;
    this.#sink = sink;
    this.#onProgress = onProgress;
    inFlight.add(slot);
  }

  complete(outcome: Outcome): void {
    this.#inFlight.remove(this.#slot);
    this.#sink.complete(outcome);
    if (this.reportsProgress) this.#onProgress();
  }
}

/** Writes the reply to a read when it completes. */
export class PendingRead implements OutcomeSink {
  readonly #pending: PendingReply;
  readonly #project: ReadReply;
  readonly #counters: ClientCounters;
  readonly #needsString: boolean;

  constructor(pending: PendingReply, project: ReadReply, counters: ClientCounters, needsString: boolean) {
    this.#needsString = needsString;
    this.#pending = pending;
    this.#project = project;
    this.#counters = counters;
  }

  complete(outcome: Outcome): void {
    this.#pending.fill(reply => {
      if (outcome.status === 'read') {
        this.#counters.countRead(outcome.found);
        if (this.#needsString && isCollection(outcome.found)) reply.error(WRONG_TYPE);
        else this.#project(reply, outcome.found);
      } else {
        reply.error(errorOf(outcome));
      }
    });
  }
}

/** Writes the reply to a write when it completes. */
export class PendingWrite implements OutcomeSink {
  readonly #pending: PendingReply;
  readonly #project: WriteReply;
  readonly #readCounters: ClientCounters | undefined;

  /** @param readCounters only for a command that also reads the previous value. */
  constructor(pending: PendingReply, project: WriteReply, readCounters: ClientCounters | undefined) {
    this.#pending = pending;
    this.#project = project;
    this.#readCounters = readCounters;
  }

  complete(outcome: Outcome): void {
    this.#pending.fill(reply => {
      if (outcome.status === 'written') {
        this.#readCounters?.countRead(outcome.before);
        this.#project(reply, outcome);
      } else {
        reply.error(errorOf(outcome));
      }
    });
  }
}

/** Writes the reply to a locally stored `SET` once it is durable. */
export class DurableSet implements OutcomeSink {
  readonly #pending: PendingReply;
  readonly #onProgress: () => void;

  constructor(pending: PendingReply, onProgress: () => void) {
    this.#pending = pending;
    this.#onProgress = onProgress;
  }

  complete(outcome: Outcome): void {
    this.#pending.fill(reply => {
      if (outcome.status === 'written') reply.ok();
      else reply.error(errorOf(outcome));
    });
    this.#onProgress();
  }
}

/** Writes a reply that a replica has encoded. */
export function writeReply(reply: ReplyWriter, bytes: Buffer): void {
  // Errors go through the writer so that they are counted.
  if (bytes[0] === MINUS) reply.errorBytes(bytes.toString('latin1', 1, bytes.length - 2));
  // Copy, so that a slow client does not retain the replies of the whole batch.
  else if (bytes.length <= BY_REFERENCE_BYTES || bytes.length < bytes.buffer.byteLength / 2) reply.copy(bytes);
  else reply.raw(bytes);
}

/** The RESP error for a failed operation. */
export function errorOf(outcome: Outcome): string {
  if (outcome.status === 'unavailable') return `UNAVAILABLE ${outcome.reason}`;
  return outcome.status === 'refused' ? outcome.error : 'ERR the operation had no outcome';
}
