import type { Request, SearchCall, StrongCommands } from '../../keyspaces/strong-request.ts';
import { errorIn } from '../../protocol/resp/encoded-reply.ts';

/** The commands that need a complete index. */
const QUERIES: ReadonlySet<string | undefined> = new Set(['ft.search', 'ft.aggregate', 'ft.hybrid', 'ft.tagvals']);

/** A search that takes no time, apart from its wait for the index. */
function probeOf(index: string): readonly Buffer[] {
  return ['ft.search', index, '*', 'INKEYS', '1', '', 'LIMIT', '0', '0'].map(each => Buffer.from(each, 'latin1'));
}

/**
 * Waits until the indexes that a transaction queries are complete and current. It would otherwise have to build them
 * inside its log entry, while all other commands of the shard wait.
 *
 * @param done gets the error if the keyspace is unavailable. Other errors are left to the transaction's own commands.
 */
export function awaitIndexes(
  { commands, resolved }: Request,
  keyspace: StrongCommands,
  client: Omit<SearchCall, 'args' | 'complete'>,
  done: (error: Buffer | undefined) => void,
): void {
  const queries = commands.filter((_, i) => QUERIES.has(resolved![i]?.name));
  const names = new Set(queries.map(args => args[1]!.toString('latin1'))).values();
  const awaitNext = (): void => {
    const name = names.next().value;
    if (name === undefined) return done(undefined);
    const complete = (reply: Buffer): void =>
      /^(UNAVAILABLE|BUSY) /.test(errorIn(reply) ?? '') ? done(reply) : awaitNext();
    keyspace.search({ ...client, args: probeOf(name), complete });
  };
  awaitNext();
}
