import { isKnownVersion, knownVersions, NEWEST_FORMAT, type RedisFormat } from '../../protocol/rdb/file-items.ts';
import type { Payload } from '../../protocol/rdb/payload.ts';
import { NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';

const NOT_INTACT = 'ERR DUMP payload version or checksum are wrong';

/** The RDB version of Redis 8.4, the newest that log versions 1 and 2 accept. */
export const FORMER_NEWEST_VERSION = 12;
/** The newest that log versions 3 to 5 accept. */
const REDIS_8_8: RedisFormat = { release: '8.8', version: 14 };

/**
 * Call this after all blocks were added to the checksum. An unknown version may give the same type bytes another meaning.
 *
 * @param logVersion undefined outside of strong keyspaces.
 * @throws CommandError
 */
export function checkPayload(
  { hasValidChecksum, omitsChecksum, version }: Payload,
  logVersion: number = NEWEST_VERSION,
): void {
  const readsTemplates = logVersion >= SINCE.templateHashes;
  if (!hasValidChecksum && !(omitsChecksum && readsTemplates)) throw new CommandError(NOT_INTACT);
  if (version <= FORMER_NEWEST_VERSION) return;
  if (logVersion < SINCE.laterPayloads) throw new CommandError(NOT_INTACT);
  const newest = readsTemplates ? NEWEST_FORMAT : REDIS_8_8;
  if (!isKnownVersion(version, newest))
    throw new CommandError(`${NOT_INTACT}: RDB version ${version} is unknown; ${knownVersions(newest)}`);
}
