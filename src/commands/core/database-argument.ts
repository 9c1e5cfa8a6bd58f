import { CommandError } from '../../protocol/resp/command-error.ts';
import { NO_SUCH_DATABASE, parseDatabase } from '../syntax/arguments.ts';
import type { DatabaseAccess } from './context.ts';

/** Parses the number of one of the keyspace's databases. @throws CommandError */
export function databaseIn(databases: DatabaseAccess, argument: Buffer): number {
  const db = parseDatabase(argument);
  if (typeof db === 'string') throw new CommandError(db);
  if (!databases.has(db)) throw new CommandError(NO_SUCH_DATABASE);
  return db;
}
