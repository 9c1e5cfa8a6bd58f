import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { FIRST_VERSION, type LogVersion, NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';

/**
 * Forbidden in version 1 scripts: each replica removed expired keys at a different time, and these commands counted
 * them.
 */
const NOT_IN_FIRST_VERSION: ReadonlySet<string> = new Set(['dbsize', 'randomkey']);

/** These were no-ops in version 1, but scripts could call them. */
const FOUND_IN_FIRST_VERSION: ReadonlySet<string> = new Set(['function|list', 'function|flush']);

type Access = 'allowed' | 'forbidden' | 'unknown';

/** A cache, by command id. */
const inNewestVersion: Access[] = [];

/** Whether scripts of this version can call the command. */
export function accessTo(command: RegisteredCommand, version: LogVersion): Access {
  if (version !== NEWEST_VERSION) return decide(command, version);
  inNewestVersion[command.id] ??= decide(command, version);
  return inNewestVersion[command.id]!;
}

function decide(command: RegisteredCommand, version: LogVersion): Access {
  if (!command.existsIn(version) || isTooNew(command, version)) return 'unknown';
  const isNoScript = command.isNoScript || (command.definition.formerly?.isNoScript && version < SINCE.redis72);
  const wasExcluded = version < SINCE.genericCommands && NOT_IN_FIRST_VERSION.has(command.name);
  return isNoScript || wasExcluded || !command.isReplicableIn(version) ? 'forbidden' : 'allowed';
}

/** Whether replicas of the version lack the command. Others with a `logVersion` were already callable in scripts. */
function isTooNew({ fullName, definition }: RegisteredCommand, version: LogVersion): boolean {
  const { scope, logVersion = FIRST_VERSION } = definition;
  const isNew =
    scope === 'dataset' || scope === 'keys' || (scope === 'scripts' && !FOUND_IN_FIRST_VERSION.has(fullName));
  return isNew && logVersion > version;
}
