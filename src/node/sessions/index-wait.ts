import type { Transaction } from '../../commands/core/connection.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { StrongDatabase } from '../../keyspaces/database.ts';
import type { KeyspacePolicy } from '../../keyspaces/policy.ts';
import { type SearchCall, type Selection, selectionOf } from '../../keyspaces/strong-request.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { errorIn } from '../../protocol/resp/encoded-reply.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';

/** The commands that need a complete index. */
const QUERIES: ReadonlySet<string | undefined> = new Set(['ft.search', 'ft.aggregate', 'ft.hybrid', 'ft.tagvals']);

/** A search that takes no time, apart from its wait for the index. */
const PROBE = ['*', 'INKEYS', '1', '', 'LIMIT', '0', '0'].map(each => Buffer.from(each));
const SEARCH = Buffer.from('ft.search');

type Probe = Pick<SearchCall, 'args' | 'selection'>;

/** One for each index that the commands query, in the database that is selected by then. */
function probesOf({ commands }: Transaction, selected: Selection | undefined, policy: KeyspacePolicy): Iterator<Probe> {
  const probes = new Map<string, Probe>();
  let selection = selected;
  for (const args of commands) {
    const name = knownCommand(args)?.name;
    const db = name === 'select' ? parseInteger(args[1]!) : undefined;
    if (db !== undefined && keyspaceWith([policy], db)) selection = selectionOf(policy, db);
    if (QUERIES.has(name))
      probes.set(`${selection?.dbIndex} ${args[1]!.toString('latin1')}`, {
        args: [SEARCH, args[1]!, ...PROBE],
        selection,
      });
  }
  return probes.values();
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
    transaction: Transaction,
    { commands: keyspace, policy }: StrongDatabase,
    client: Omit<SearchCall, 'args' | 'complete'>,
    done: () => void,
  ) {
    const probes = probesOf(transaction, client.selection, policy);
    const awaitNext = (reply?: Buffer): void => {
      const probe: Probe | undefined = probes.next().value;
      this.error = reply && errorIn(reply)?.match(/^(UNAVAILABLE|BUSY) .*/)?.[0];
      this.isOver = probe === undefined || this.error !== undefined;
      if (this.isOver) done();
      else keyspace.search({ ...client, ...probe!, complete: awaitNext });
    };
    awaitNext();
  }
}
