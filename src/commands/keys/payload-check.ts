import { isKnownVersion, KNOWN_VERSIONS } from '../../protocol/rdb/file-items.ts';
import type { Payload } from '../../protocol/rdb/payload.ts';
import { NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';

const NOT_INTACT = 'ERR DUMP payload version or checksum are wrong';

/** The RDB version of Redis 8.4, the newest that log versions 1 and 2 accept. */
export const FORMER_NEWEST_VERSION = 12;

/**
 * Call this after all blocks were added to the checksum. An unknown version may give the same type bytes another meaning.
 *
 * @param logVersion undefined outside of strong keyspaces.
 * @throws CommandError
 */
export function checkPayload({ hasValidChecksum, version }: Payload, logVersion: number = NEWEST_VERSION): void {
  if (!hasValidChecksum) throw new CommandError(NOT_INTACT);
  if (version <= FORMER_NEWEST_VERSION) return;
  if (logVersion < SINCE.laterPayloads) throw new CommandError(NOT_INTACT);
  if (!isKnownVersion(version))
    throw new CommandError(`${NOT_INTACT}: RDB version ${version} is unknown; ${KNOWN_VERSIONS}`);
}
