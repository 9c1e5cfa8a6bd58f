import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

/** Where `scripts/install-test-tools.sh` puts Valkey 9.1. */
export const VALKEY = join(
  process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'),
  'coterie/valkey-9/bin/valkey-server',
);

export function hasValkey(): boolean {
  return existsSync(VALKEY);
}
