import { CommandError } from '../../protocol/resp/command-error.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { CommandMemory, LimitError } from '../../types/dataset/command-memory.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { NO_SCRIPT } from '../../types/dataset/shared-state.ts';
import { SLICE_SIZE } from '../core/time-slicing.ts';
import { MAX_REPLY_BYTES, replyTooLong } from '../syntax/errors.ts';
import { CommandKeys } from './command-keys.ts';

/** The RESP overhead that a reply may have on top of `MAX_REPLY_BYTES`. */
const PROTOCOL_BYTES = 1 << 20;

/** Runs commands one at a time and in time slices. Turns their errors into replies, and commits their changes. */
export class Executor {
  readonly keys: CommandKeys;
  /** Unlimited, unless the caller sets limits before each command. */
  readonly memory = new CommandMemory(() => this.hasChangedKeys());
  /** Whether the current command's reply counts towards `memory`. */
  countsReply = true;
  /** Why the last command that exceeded a limit was refused. Each refusal is a new object. */
  lastRefusal: LimitError | undefined;
  #replyStart = 0;
  #changesAtStart = 0;
  #slices = 0;
  #nextSlice: (() => void) | undefined;

  /** @param isCrdt as for `CommandKeys`. */
  constructor(dataset: Dataset, reply: ReplyWriter, isCrdt = false) {
    this.keys = new CommandKeys(this, dataset, reply, isCrdt);
  }

  /** Whether the current command has more time slices: call `proceed`. */
  get isRunning(): boolean {
    return this.#nextSlice !== undefined;
  }

  /** How many time slices the current command has had. */
  get slices(): number {
    return this.#slices;
  }

  /** Runs a command's first time slice. @param argument is passed to it, which saves a closure. */
  run<T = undefined>(command: (argument: T) => void, argument?: T): void {
    this.#replyStart = this.keys.reply.byteLength;
    this.#changesAtStart = this.keys.dataset.shared.version;
    this.#slices = 0;
    this.#runSlice(command, argument as T);
  }

  proceed(): void {
    const slice = this.#nextSlice!;
    this.#nextSlice = undefined;
    this.#runSlice(slice, undefined);
  }

  /**
   * Calls `run` or `proceed` with another reply writer.
   *
   * @param chargeScript only if a script has called the command. See `CommandWork.chargeScript`.
   * @param a and `b` are passed to `slice`, which saves a closure.
   */
  redirected<A = undefined, B = undefined>(
    reply: ReplyWriter,
    slice: (a: A, b: B) => void,
    chargeScript: (steps: number) => void = NO_SCRIPT,
    a?: A,
    b?: B,
  ): void {
    const { work } = this.keys.dataset;
    const outerReply = this.keys.reply;
    const outerCharge = work.chargeScript;
    this.keys.reply = reply;
    work.chargeScript = chargeScript;
    try {
      slice(a as A, b as B);
    } finally {
      this.keys.reply = outerReply;
      work.chargeScript = outerCharge;
    }
  }

  #runSlice<T>(slice: (argument: T) => void, argument: T): void {
    this.#slices++;
    const { reply } = this.keys;
    if (this.countsReply) reply.budget = this.memory;
    try {
      slice(argument);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      if (error instanceof LimitError) {
        this.lastRefusal = error;
        reply.truncate(this.#replyStart);
        this.abandon();
      }
      reply.error(error.message);
    } finally {
      reply.budget = undefined;
    }
    if (!this.isRunning) this.keys.commit();
    this.keys.dataset.store.releaseCursor();
    // Publishing after each slice bounds the notifications that a command on many keys holds.
    if (this.keys.events !== undefined && !this.keys.dataset.collections.hasChanges) this.keys.events.publish();
  }

  hasChangedKeys(): boolean {
    return this.keys.dataset.shared.version !== this.#changesAtStart || this.keys.dataset.collections.hasChanges;
  }

  /** Aborts the current command, because it has thrown or its script was stopped. */
  abandon(): void {
    this.#nextSlice = undefined;
    this.keys.discard();
  }

  /** Schedules the command's next time slice. Nothing else may touch the dataset until then. */
  runLater(slice: () => void): void {
    this.#nextSlice = slice;
  }

  inSlices(count: number, slice: (from: number, to: number) => void, done = () => {}): void {
    // Nearly all commands take one slice, and need no continuation.
    if (count <= SLICE_SIZE) {
      slice(0, count);
      this.#refuseLongReply();
      return done();
    }
    const neverFound = (from: number, to: number): boolean => {
      slice(from, to);
      return false;
    };
    this.searchInSlices(count, neverFound, done);
  }

  searchInSlices(
    count: number,
    isFound: (from: number, to: number) => boolean,
    done: (wasFound: boolean) => void,
  ): void {
    const runFrom = (from: number): void => {
      const to = Math.min(from + SLICE_SIZE, count);
      const wasFound = isFound(from, to);
      this.#refuseLongReply();
      if (!wasFound && to < count) this.runLater(() => runFrom(to));
      else done(wasFound);
    };
    runFrom(0);
  }

  /** Replaces an oversized reply by an error, unless the command has already changed something. */
  #refuseLongReply(): void {
    if (this.memory.usedBytes > this.memory.maxBytes) this.memory.exceeded();
    const bytes = this.keys.reply.byteLength - this.#replyStart;
    if (bytes <= MAX_REPLY_BYTES + PROTOCOL_BYTES || this.keys.dataset.collections.hasChanges) return;
    this.keys.reply.truncate(this.#replyStart);
    throw new CommandError(replyTooLong(MAX_REPLY_BYTES, bytes));
  }
}
