import { parseInteger } from '../../../commands/core/arguments.ts';
import { isOnScripts, knownCommand } from '../../../data/command-lookup.ts';
import { DEFAULT_DATABASES } from '../../../redis/databases.ts';
import type { Request } from '../../strong-request.ts';
import { isHighDatabase } from '../placements.ts';

// Databases above 15 are unavailable while a voter runs a log version before `HIGH_DATABASES_VERSION`.

/** An ACL rule that names such a database. An older voter would deny the user everything, and diverge. */
const HIGH_DATABASE_RULE = /(?:^|[ (])db=(?:\d+,)*(?:1[6-9]|[2-9]\d|\d{3})/;

/** Whether the request names a database above 15. */
export function namesHighDatabase(firstDb: number, { selection, watched = [], commands, caller }: Request): boolean {
  if (caller !== undefined && HIGH_DATABASE_RULE.test(caller.permissions)) return true;
  if (selection === undefined) return false;
  if ([selection, ...watched].some(({ dbIndex = 0 }) => isHighDatabase(firstDb, dbIndex))) return true;
  const isHigh = (argument: Buffer): boolean => {
    const db = parseInteger(argument) ?? 0;
    return db >= DEFAULT_DATABASES && db < firstDb + selection.count;
  };
  return commands.some(args => knownCommand(args)?.definition.databasesIn?.(args).some(isHigh));
}

/** Whether the request names a database above 15, or has a script that could select one. */
export function mayUseHighDatabase(firstDb: number, request: Request): boolean {
  return namesHighDatabase(firstDb, request) || (reachesHighDatabases(firstDb, request) && isOnScripts(request));
}

/** The request as if its keyspace ended at database 15. */
export function withoutHighDatabases<T extends Request>(firstDb: number, request: T): T {
  if (!reachesHighDatabases(firstDb, request)) return request;
  return { ...request, selection: { ...request.selection, count: DEFAULT_DATABASES - firstDb } };
}

function reachesHighDatabases(firstDb: number, { selection }: Request): boolean {
  return selection !== undefined && firstDb + selection.count > DEFAULT_DATABASES;
}
