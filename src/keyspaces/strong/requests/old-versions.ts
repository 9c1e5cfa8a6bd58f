import { parseInteger } from '../../../commands/core/arguments.ts';
import { isOnScripts, knownCommand } from '../../../data/command-lookup.ts';
import {
  BLOCKING_VERSION,
  DATABASES_VERSION,
  HIGH_DATABASES_VERSION,
  LIMITS_VERSION,
  type LogVersion,
  NEWEST_VERSION,
} from '../../../data/log-version.ts';
import { DEFAULT_DATABASES } from '../../../redis/databases.ts';
import type { BlockingRequest, Request } from '../../strong-request.ts';
import { UNDO_VERSION } from '../blocking/undo-pop.ts';
import { needsLargeEntry } from '../group/request-size.ts';
import { fitsVersion } from '../group/version-negotiation.ts';
import { isHighDatabase } from '../placements.ts';

// What becomes of requests while a voter runs an older release, and so the group has an older log version.

/** Whether the request would be rejected, or mean something else, in this log version. */
export function mayNeedLaterVersion(version: LogVersion, firstDb: number, request: Request): boolean {
  if (version === NEWEST_VERSION) return false;
  return (
    !fitsVersion(version, request) ||
    needsLargeEntry(version, request) ||
    (version < HIGH_DATABASES_VERSION && mayUseHighDatabase(firstDb, request)) ||
    (version < DATABASES_VERSION && request.selection !== undefined && isOnScripts(request))
  );
}

/** The request without the settings that this log version lacks; undefined if that version cannot run it. */
export function adaptTo<T extends Request>(version: LogVersion, firstDb: number, given: T): T | undefined {
  if (version === NEWEST_VERSION) return given;
  const hasHighDatabases = version >= HIGH_DATABASES_VERSION;
  if (!hasHighDatabases && namesHighDatabase(firstDb, given)) return undefined;
  let request = hasHighDatabases ? given : withoutHighDatabases(firstDb, given);
  if (version < LIMITS_VERSION && request.scriptSteps !== undefined) request = { ...request, scriptSteps: undefined };
  if (!fitsVersion(version, request)) return undefined;
  return version < DATABASES_VERSION && request.selection !== undefined
    ? { ...request, selection: undefined }
    : request;
}

/** An older voter does not know the messages about blocked clients, their databases, or how to undo a pop. */
export function versionForBlocking(firstDb: number, { selection, blocking }: BlockingRequest): number {
  return Math.max(
    selection?.dbIndex ? DATABASES_VERSION : BLOCKING_VERSION,
    isHighDatabase(firstDb, selection?.dbIndex ?? 0) ? HIGH_DATABASES_VERSION : 0,
    blocking.undo ? UNDO_VERSION : 0,
  );
}

/** An ACL rule that names such a database. An older voter would deny the user everything, and diverge. */
const HIGH_DATABASE_RULE = /(?:^|[ (])db=(?:\d+,)*(?:1[6-9]|[2-9]\d|\d{3})/;

/** Whether the request names a database above 15. */
function namesHighDatabase(firstDb: number, { selection, watched = [], commands, caller }: Request): boolean {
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
function mayUseHighDatabase(firstDb: number, request: Request): boolean {
  return namesHighDatabase(firstDb, request) || (reachesHighDatabases(firstDb, request) && isOnScripts(request));
}

/** The request as if its keyspace ended at database 15. */
function withoutHighDatabases<T extends Request>(firstDb: number, request: T): T {
  if (!reachesHighDatabases(firstDb, request)) return request;
  return { ...request, selection: { ...request.selection, count: DEFAULT_DATABASES - firstDb } };
}

function reachesHighDatabases(firstDb: number, { selection }: Request): boolean {
  return selection !== undefined && firstDb + selection.count > DEFAULT_DATABASES;
}
