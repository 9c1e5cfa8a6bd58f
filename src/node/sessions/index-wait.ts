import type { Transaction } from '../../commands/core/connection.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { SearchCall, StrongCommands } from '../../keyspaces/strong-request.ts';
import { errorIn } from '../../protocol/resp/encoded-reply.ts';

/** The commands that need a complete index. */
const QUERIES: ReadonlySet<string | undefined> = new Set(['ft.search', 'ft.aggregate', 'ft.hybrid', 'ft.tagvals']);

/** A search that takes no time, apart from its wait for the index. */
function probeOf(index: string): readonly Buffer[] {
  return ['ft.search', index, '*', 'INKEYS', '1', '', 'LIMIT', '0', '0'].map(each => Buffer.from(each, 'latin1'));
}

/**
 * Delays an `EXEC` until the indexes that its transaction queries are complete and current. It would otherwise have to
 * build them inside its log entry, while all other commands of the shard wait.
 */
export class IndexWait {
  isOver = false;
  /** The reply to `EXEC` if the keyspace is unavailable. Other errors are left to the transaction's own commands. */
  error: string | undefined;

  constructor(
    { commands }: Transaction,
    keyspace: StrongCommands,
    client: Omit<SearchCall, 'args' | 'complete'>,
    done: () => void,
  ) {
    const queries = commands.filter(args => QUERIES.has(knownCommand(args)?.name));
    const names = new Set(queries.map(args => args[1]!.toString('latin1'))).values();
    const awaitNext = (reply?: Buffer): void => {
      const name = names.next().value;
      this.error = reply && errorIn(reply)?.match(/^(UNAVAILABLE|BUSY) .*/)?.[0];
      this.isOver = name === undefined || this.error !== undefined;
      if (this.isOver) done();
      else keyspace.search({ ...client, args: probeOf(name!), complete: awaitNext });
    };
    awaitNext();
  }
}
