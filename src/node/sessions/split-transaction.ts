import type { QueuedTransaction } from '../../commands/transactions/multi-exec.ts';
import { elementsIn } from '../../protocol/resp/encoded-reply.ts';
import type { Step } from './queued-commands.ts';

type Calls = Pick<QueuedTransaction, 'commands' | 'resolved'>;

/**
 * An atomic transaction with commands that need the client's node. The replicas run the other commands first, as one
 * request. If that succeeds, the node runs its own commands in order, and merges the replies.
 *
 *     queued     SET k v   INFO   SELECT 4   PUBLISH c m   GET k
 *     replicas   SET k v          SELECT 4                 GET k
 *     node                 INFO   SELECT 4   PUBLISH c m
 *
 * So a subscriber gets a message only after the whole transaction is committed, and an aborted one has no effect.
 */
export class SplitTransaction {
  /** The part that the replicas run. */
  readonly replicated: Calls;
  readonly #all: Calls;

  constructor(all: Calls) {
    const isReplicated = (_: unknown, i: number): boolean => all.resolved[i]!.inTransaction !== 'node';
    this.#all = all;
    this.replicated = { commands: all.commands.filter(isReplicated), resolved: all.resolved.filter(isReplicated) };
  }

  /** @param replies the encoded array of the replies to `replicated`. */
  *stepsAfter(replies: Buffer): Generator<Step, void> {
    const elements = elementsIn(replies);
    for (const [i, args] of this.#all.commands.entries()) {
      const { inTransaction } = this.#all.resolved[i]!;
      const reply = inTransaction === 'node' ? undefined : elements.next().value;
      yield inTransaction === 'replicas' ? reply! : args;
    }
  }
}
