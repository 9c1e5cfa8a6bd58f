import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

/** Where `scripts/install-test-tools.sh` puts Redis 8.8, the reference for what Redis has added since 7.2. */
export const REDIS_8 = join(
  process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'),
  'coterie/redis-8.8/bin/redis-server',
);

export function hasRedis8(): boolean {
  return existsSync(REDIS_8);
}
