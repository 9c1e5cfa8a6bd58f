import { NO_MEMORY_FOR_REPLY } from '../../commands/syntax/errors.ts';
import { totalLength } from '../../lib/sum.ts';
import { elementsIn, errorReply } from '../../protocol/resp/encoded-reply.ts';
import { afterChanges } from '../../protocol/resp/partial-errors.ts';
import { isBeyondLimit } from '../../records/transactions/limit-errors.ts';
import { errorOf, type Outcome } from '../../storage/operations/outcome.ts';
import type { ClientAccount } from './client-account.ts';
import type { MultiPlan, Part } from './multi-plan.ts';
import type { Step } from './queued-commands.ts';

type Commands = readonly (readonly Buffer[])[];

export interface MultiHost {
  readonly account: Pick<ClientAccount, 'resizeReply'>;
  /** Starts the commands as a transaction. @returns false if they must wait. */
  tryStart(commands: Commands, done: (outcome: Outcome) => void): boolean;
}

/** No transaction starts before its position while those in progress have this many bytes of requests and replies. */
const MAX_BYTES_AHEAD = 1024 * 1024;
/** A shorter reply is kept even without free working memory. */
const SHORT_REPLY_BYTES = 1024;
const REPLY_DROPPED = errorReply(afterChanges(NO_MEMORY_FOR_REPLY));

/**
 * The steps of an `EXEC` that follows a plan. They pass a command of a transaction only once that has completed, so the
 * command can still run on its own if the transaction was too large. Later transactions start meanwhile.
 */
export function* stepsOf(commands: Commands, plan: MultiPlan, host: MultiHost): Generator<Step, void> {
  const unstarted = [...new Set(plan.parts)].filter(part => part !== undefined).reverse();
  const started = new Map<Part, PartReplies>();
  const memory: Memory = { account: host.account, bytes: 0 };
  /** The transaction of the command whose turn it is. */
  let current: Part | undefined;
  const tryStartNext = (position: number): boolean => {
    const part = unstarted.at(-1);
    if (part === undefined || part.after >= position) return false;
    if (part !== current && memory.bytes >= MAX_BYTES_AHEAD) return false;
    const replies = new PartReplies(memory, !plan.hasOneSlot);
    const done = (outcome: Outcome): void => {
      memory.bytes -= part.bytes;
      replies.complete(outcome);
    };
    if (!host.tryStart(part.commands, done)) return false;
    memory.bytes += part.bytes;
    started.set(unstarted.pop()!, replies);
    return true;
  };
  for (const [i, args] of commands.entries()) {
    const part = plan.parts[i];
    if (current !== undefined && current !== part && !plan.hasOneSlot) started.get(current)!.hold();
    current = part;
    if (part === undefined) {
      yield args;
      continue;
    }
    const isComplete = (): boolean => started.get(part)?.isComplete === true;
    while (!isComplete()) yield () => isComplete() || tryStartNext(i);
    const replies = started.get(part)!;
    yield replies.error ?? (replies.isDivided || plan.followers.has(i) ? args : replies.next());
  }
}

/** What the transactions of one `EXEC` hold together. */
interface Memory {
  readonly account: MultiHost['account'];
  bytes: number;
}

/** The replies of one transaction, which are scattered over the reply to `EXEC`. */
class PartReplies {
  isComplete = false;
  /** Whether it has exceeded a limit and changed nothing, so that its commands run one by one. */
  isDivided = false;
  /** The reply to each command, if the transaction has failed as a whole. */
  error: Buffer | undefined;
  /** Those whose turn has not come, the last one first. */
  #left: Buffer[] = [];
  /** Its part of `Memory.bytes`. */
  #bytes = 0;
  /** What it has reserved of the working memory; undefined before `hold`. */
  #reservedBytes: number | undefined;
  readonly #memory: Memory;
  readonly #mayDivide: boolean;

  constructor(memory: Memory, mayDivide: boolean) {
    this.#memory = memory;
    this.#mayDivide = mayDivide;
  }

  complete(outcome: Outcome): void {
    this.isComplete = true;
    if (outcome.status === 'replied') {
      this.#left = [...elementsIn(outcome.reply)].reverse();
      this.#resize(outcome.reply.length);
    } else if (this.#mayDivide && isBeyondLimit(errorOf(outcome))) this.isDivided = true;
    else this.error = errorReply(errorOf(outcome));
  }

  /** Reserves memory for the replies that are left when another command's turn comes. Any number may wait like this. */
  hold(): void {
    if (this.#reservedBytes !== undefined || this.#left.length === 0) return;
    const bytes = totalLength(this.#left);
    const fits = this.#memory.account.resizeReply(0, bytes);
    // Copies, since they share a buffer with those that have been sent.
    this.#left = this.#left.map(reply =>
      fits || reply.length <= SHORT_REPLY_BYTES ? Buffer.from(reply) : REPLY_DROPPED,
    );
    this.#reservedBytes = fits ? bytes : 0;
    this.#resize(this.#reservedBytes);
  }

  next(): Buffer {
    if (this.#left.length === 1) {
      if (this.#reservedBytes) this.#memory.account.resizeReply(this.#reservedBytes, 0);
      this.#resize(0);
    }
    return this.#left.pop()!;
  }

  #resize(bytes: number): void {
    this.#memory.bytes += bytes - this.#bytes;
    this.#bytes = bytes;
  }
}
