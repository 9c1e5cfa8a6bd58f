import type { CommandTable } from '../../commands/core/command-table.ts';
import { elementsIn } from '../../protocol/resp/encoded-reply.ts';
import type { Step } from './queued-commands.ts';

type Commands = readonly (readonly Buffer[])[];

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
  readonly replicated: Commands;
  readonly #commands: Commands;
  readonly #table: CommandTable;

  constructor(commands: Commands, table: CommandTable) {
    this.#commands = commands;
    this.#table = table;
    this.replicated = commands.filter(args => table.lookupCall(args)!.inTransaction !== 'node');
  }

  /** @param replies the encoded array of the replies to `replicated`. */
  *stepsAfter(replies: Buffer): Generator<Step, void> {
    const elements = elementsIn(replies);
    for (const args of this.#commands) {
      const { inTransaction } = this.#table.lookupCall(args)!;
      const reply = inTransaction === 'node' ? undefined : elements.next().value;
      yield inTransaction === 'replicas' ? reply! : args;
    }
  }
}
