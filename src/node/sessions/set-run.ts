import type { Clock } from '../../lib/ports/clock.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { errorOf, type Outcome } from '../../storage/operations/outcome.ts';
import type { PendingReply, ReplyQueue } from '../connection/reply-queue.ts';

/**
 * Consecutive plain `SET`s of one socket read, from the first that cannot be acknowledged at once. They have one
 * position in the reply queue, whichever owners coordinate them, and their replies are written when all have completed.
 */
export class SetRun {
  readonly #replies: ReplyQueue;
  readonly #clock: Clock;
  readonly #pending: PendingReply;
  #incomplete = 0;
  /** By the index of the command. */
  #errors: Map<number, string> | undefined;

  /** Begins with the current command. */
  constructor(replies: ReplyQueue, clock: Clock) {
    this.#clock = clock;
    this.#replies = replies;
    this.#pending = replies.defer();
  }

  /** Extends the reply to the current command. @returns false if it is complete, or another reply lies between. */
  tryJoin(): boolean {
    return !this.#pending.isFilled && this.#replies.deferWith(this.#pending);
  }

  /** Call this once for each command, when it has joined. @returns the callback for its outcome. */
  add(): (outcome: Outcome) => void {
    const index = this.#pending.calls.length - 1;
    this.#incomplete++;
    return outcome => this.#complete(index, outcome);
  }

  #complete(index: number, outcome: Outcome): void {
    if (outcome.status !== 'written') this.#errors = (this.#errors ?? new Map()).set(index, errorOf(outcome));
    this.#pending.calls[index]!.completedMs = this.#clock.monotonicMs();
    if (--this.#incomplete > 0) return;
    const errors = this.#errors;
    if (errors === undefined) return this.#replies.fill(this.#pending, writeOks, this.#pending.calls.length);
    // Only the commands that have failed count as failed calls.
    for (const [i, pending] of this.#replies.split(this.#pending).entries())
      pending.fill(reply => (errors.has(i) ? reply.error(errors.get(i)!) : reply.ok()));
  }
}

function writeOks(reply: ReplyWriter, count: number): void {
  for (let i = 0; i < count; i++) reply.ok();
}
