import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { Transaction } from '../../commands/ports/connection.ts';
import { isKeyword } from '../../commands/syntax/arguments.ts';
import type { StrongDatabase } from '../../engine/database.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { type SearchCall, type Selection, selectionOf } from '../../engine-host/strong-request.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { errorIn } from '../../protocol/resp/encoded-reply.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { decodeArguments, encodeArguments } from '../../search/arguments.ts';
import { queriesOf } from '../../search/shard-query.ts';
import { BUILD_TIMED_OUT } from '../../search/timeout.ts';

/** The commands that need a complete index. */
const QUERIES: ReadonlySet<string | undefined> = new Set(['ft.search', 'ft.aggregate', 'ft.hybrid', 'ft.tagvals']);

/** A search that takes no time, apart from its wait for the index. */
const PROBE = ['*', 'INKEYS', '1', '', 'LIMIT', '0', '0'];
const NO_LIMIT = Number.POSITIVE_INFINITY;

interface Probe extends Pick<SearchCall, 'selection'> {
  readonly index: string;
  /** The longest that any query of the index would wait. */
  readonly maxWaitMs: number;
}

/** One for each index that the commands query, in the database that is selected by then. */
function probesOf({ commands }: Transaction, selected: Selection | undefined, policy: KeyspacePolicy): Iterator<Probe> {
  const probes = new Map<string, Probe>();
  let selection = selected;
  for (const args of commands) {
    const name = knownCommand(args)?.name;
    const db = name === 'select' ? parseInteger(args[1]!) : undefined;
    if (db !== undefined && keyspaceWith([policy], db)) selection = selectionOf(policy, db);
    if (!QUERIES.has(name)) continue;
    const index = args[1]!.toString('latin1');
    const id = `${selection?.dbIndex} ${index}`;
    probes.set(id, { index, selection, maxWaitMs: Math.max(probes.get(id)?.maxWaitMs ?? 0, maxWaitMsOf(name!, args)) });
  }
  return probes.values();
}

function maxWaitMsOf(name: string, args: readonly Buffer[]): number {
  if (!args.some(arg => isKeyword(arg, 'timeout'))) return NO_LIMIT;
  try {
    return queriesOf(name, decodeArguments(args))?.[0]?.options.maxWaitMs ?? NO_LIMIT;
  } catch (error) {
    if (error instanceof CommandError) return NO_LIMIT;
    throw error;
  }
}

function searchOf({ index, selection, maxWaitMs }: Probe): Pick<SearchCall, 'args' | 'selection'> {
  const timeout = Number.isSafeInteger(maxWaitMs) ? ['TIMEOUT', String(maxWaitMs)] : [];
  return { args: encodeArguments(['ft.search', index, ...PROBE, ...timeout]), selection };
}

/** Other errors of a probe are left to the transaction's own commands. */
function errorOfExec(error: string | undefined): string | undefined {
  if (error?.startsWith(BUILD_TIMED_OUT)) return `EXECABORT Transaction discarded because of: ${error}`;
  return error?.match(/^(UNAVAILABLE|BUSY) .*/)?.[0];
}

/**
 * Delays an `EXEC` until the indexes that its transaction queries are complete and current. It would otherwise have to
 * build them inside its log entry, while all other commands of the shard wait.
 */
export class IndexWait {
  isOver = false;
  /** The reply to `EXEC` if the keyspace is unavailable, or a build takes too long. */
  error: string | undefined;

  constructor(
    transaction: Transaction,
    { commands, policy }: StrongDatabase,
    client: Omit<SearchCall, 'args' | 'complete'>,
    done: () => void,
  ) {
    const probes = probesOf(transaction, client.selection, policy);
    const awaitNext = (reply?: Buffer): void => {
      const probe: Probe | undefined = probes.next().value;
      this.error = reply && errorOfExec(errorIn(reply));
      this.isOver = probe === undefined || this.error !== undefined;
      if (this.isOver) done();
      else commands.searches.start({ ...client, ...searchOf(probe!), complete: awaitNext });
    };
    awaitNext();
  }
}
