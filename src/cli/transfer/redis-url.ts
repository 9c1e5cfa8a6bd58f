import { parseHost } from '../../config/address.ts';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import type { RedisUrl } from '../../tools/redis-client/resp-client.ts';
import { anyTlsOption, readTlsOptions, type TlsOptions } from '../tls-options.ts';

const DEFAULT_PORT = 6379;

type Role = 'source' | 'target';

/** `--source-cacert` and the like, as Commander names them. */
export type RedisTlsOptions = { [Name in keyof TlsOptions as `${Role}${Capitalize<Name>}`]: TlsOptions[Name] };

export function isRedisUrl(text: string): boolean {
  return /^rediss?:\/\//i.test(text);
}

/** @throws Failure with status 2 */
export function parseRedisUrl(
  text: string,
  options: RedisTlsOptions,
  env: Shell['env'],
  role: Role = 'source',
): RedisUrl {
  const prefix = `--${role}-` as const;
  const [cacert, cert, key, sni] = (['Cacert', 'Cert', 'Key', 'Sni'] as const).map(name => options[`${role}${name}`]);
  const tlsOptions = { cacert, cert, key, sni, insecure: options[`${role}Insecure`] };
  const url = URL.parse(text);
  const host = parseHost(url?.hostname.replace(/^\[|\]$/g, '') ?? '');
  const database = /^\/?(\d*)$/.exec(url?.pathname ?? '')?.[1];
  const [user, password] = [url?.username, url?.password].map(decoded);
  // The URL may contain a password, so it is not echoed.
  if (url === null || host === undefined || database === undefined || user === undefined || password === undefined)
    throw new Failure(2, 'the Redis URL is not valid; expected redis://[[user:]password@]host[:port][/database]');
  const authArgs =
    password === '' ? [user || (env['REDISCLI_AUTH'] ?? '')] : [user, password].filter(arg => arg !== '');
  const hasTls = /^rediss:$/i.test(url.protocol);
  const unused = hasTls ? undefined : anyTlsOption(tlsOptions);
  if (unused !== undefined) throw new Failure(2, `${prefix}${unused}: has no effect without TLS; expected rediss://`);
  const tls = hasTls ? readTlsOptions(tlsOptions, prefix, env['COTERIE_TLS_KEY_FILE_PASS'] || undefined) : undefined;
  return {
    address: { host, port: Number(url.port || DEFAULT_PORT), tls },
    db: database === '' ? undefined : Number(database),
    login: authArgs[0] === '' ? [] : [['AUTH', ...authArgs]],
  };
}

/** @returns undefined if a `%` is not followed by two hexadecimal digits. */
function decoded(text = ''): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}
