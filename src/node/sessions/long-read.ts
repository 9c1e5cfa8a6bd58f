import type { LongRead } from '../../commands/core/context.ts';
import { bytesOf } from '../../store/operations/detached-value.ts';
import { isCollection, type Outcome, type OutcomeSink } from '../../store/operations/outcome.ts';
import type { ClientCounters } from './client-counters.ts';
import { errorOf } from './pending-operations.ts';
import type { PendingReply } from './reply-queue.ts';

/** A command that resumes in a later event-loop iteration. */
export interface PausedCommand {
  resume(): void;
}

const STEPS_PER_SLICE = 1_000;

/** Processes a value in time slices once it has been read, and writes the reply. */
export class PendingLongRead implements OutcomeSink, PausedCommand {
  readonly #pending: PendingReply;
  readonly #begin: (value: Uint8Array | undefined) => LongRead;
  readonly #counters: ClientCounters;
  readonly #pause: (command: PausedCommand) => void;
  /** Replies instead if the key holds a collection. */
  readonly #onCollection: () => void;
  #read: LongRead | undefined;
  #nextStep = 0;

  constructor(
    pending: PendingReply,
    begin: (value: Uint8Array | undefined) => LongRead,
    counters: ClientCounters,
    pause: (command: PausedCommand) => void,
    onCollection: () => void,
  ) {
    this.#onCollection = onCollection;
    this.#pending = pending;
    this.#begin = begin;
    this.#counters = counters;
    this.#pause = pause;
  }

  complete(outcome: Outcome): void {
    if (outcome.status !== 'read') return this.#pending.fill(reply => reply.error(errorOf(outcome)));
    const { found } = outcome;
    this.#counters.countRead(found);
    if (isCollection(found)) return this.#onCollection();
    this.#read = this.#begin(found && bytesOf(found));
    this.resume();
  }

  resume(): void {
    const read = this.#read!;
    const from = this.#nextStep;
    this.#nextStep = Math.min(from + STEPS_PER_SLICE, read.steps);
    const isDone = read.run(from, this.#nextStep) || this.#nextStep === read.steps;
    if (isDone) this.#pending.fill(reply => read.reply(reply));
    else this.#pause(this);
  }
}
