import { readFileSync } from 'node:fs';
import type { Config } from '../config/config.ts';
import { decodeRedisConf } from '../config/config-text.ts';
import { rewriteDirectives } from '../config/redis/rewrite.ts';
import { replaceFile } from './replace-file.ts';

/** Settings that change together with a directive of Redis, which is written in their place. */
const WRITTEN_AS: ReadonlyMap<string, string> = new Map([
  ['log-level', 'loglevel'],
  ['query-buffer-limit', 'client-query-buffer-limit'],
  ['output-buffer-limit', 'client-output-buffer-limit'],
]);
const LISTS = ['save', 'shutdown-on-sigterm', 'shutdown-on-sigint', 'client-output-buffer-limit'];

/**
 * Implements `SettingsPort.rewriteConfig`: writes changed settings to the redis.conf. The file is small, so I/O is
 * synchronous, as in Redis.
 */
export function rewriteConfig(
  config: Config,
  changed: ReadonlyMap<string, string>,
  users: readonly string[] | undefined,
): string | undefined {
  const file = config.redisConf?.file;
  if (file === undefined) return 'The server is running without a config file';
  const dataDir = config['data-dir'];
  const directives = new Map<string, string[][]>();
  for (const [name, value] of changed) {
    if (/^db\d+\./.test(name)) {
      if (dataDir === undefined) return `Rewriting config file: ${name} is no directive, and there is no data-dir`;
    } else if (changed.has(WRITTEN_AS.get(name) ?? '')) directives.set(name, []);
    else directives.set(name, [LISTS.includes(name) ? value.split(' ') : [value]]);
  }
  // Redis has no name for this level.
  if (changed.has('log-level') && config['log-level'] === 'error')
    directives.set('loglevel', []).set('log-level', [['error']]);
  // The default of data-dir depends on these, and the data has not moved.
  if (dataDir !== undefined && (changed.has('dir') || changed.has('dbfilename')))
    directives.set('data-dir', [[dataDir]]);
  // A data directory holds the users already. `requirepass` stays, because it may be the cluster secret too.
  if (users !== undefined && dataDir === undefined && config.aclfile === undefined)
    directives.set(
      'user',
      users.map(line => line.split(' ')),
    );
  try {
    const bytes = readFileSync(file);
    const text = isUtf16(bytes) ? decodeRedisConf(bytes) : undefined;
    // Latin-1 preserves the bytes of the lines that stay.
    const before = (typeof text === 'string' ? Buffer.from(text) : bytes)
      .toString('latin1')
      .replace(/^\xef\xbb\xbf/, '');
    replaceFile(file, Buffer.from(rewriteDirectives(before, directives), 'latin1'));
    return undefined;
  } catch (error) {
    return `Rewriting config file: ${file} cannot be replaced (${(error as NodeJS.ErrnoException).code})`;
  }
}

function isUtf16(bytes: Buffer): boolean {
  return ['fffe', 'feff'].includes(bytes.toString('hex', 0, 2));
}
