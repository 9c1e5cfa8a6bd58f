import type { ConnectionOptions } from 'node:tls';
import type { Command } from 'commander';
import { contextOf } from '../io/tls/credentials.ts';
import { type NamedFile, readCaCertificates, readKeyPair, TlsError } from '../io/tls/pem-files.ts';

/** The TLS options, named as in redis-cli. */
export interface TlsOptions {
  readonly cacert?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly sni?: string | undefined;
  readonly insecure?: true | undefined;
}

/** The option prefix: `--cacert` is for the node, `--source-cacert` for the source of an import, `--target-cacert` for the target of an export. */
type Prefix = '--' | '--source-' | '--target-';

export function addTlsOptions(command: Command, prefix: Prefix, whose: string): Command {
  return command
    .option(`${prefix}cacert <file>`, `the CA of ${whose} certificate (default: the public CAs)`)
    .option(`${prefix}cert <file>`, 'a client certificate to present')
    .option(`${prefix}key <file>`, `its key (default: in the file of ${prefix}cert)`)
    .option(`${prefix}sni <name>`, `the name in ${whose} certificate (default: the host)`)
    .option(`${prefix}insecure`, `do not verify ${whose} certificate`);
}

/** The name of any TLS option that is set. */
export function anyTlsOption(options: TlsOptions): string | undefined {
  return (['cacert', 'cert', 'key', 'sni', 'insecure'] as const).find(name => options[name] !== undefined);
}

/**
 * Reads the files that the options name.
 *
 * @param keyPass for an encrypted key.
 * @throws TlsError
 */
export function readTlsOptions(options: TlsOptions, prefix: Prefix, keyPass: string | undefined): ConnectionOptions {
  const { cacert, cert, key, sni, insecure } = options;
  if (key !== undefined && cert === undefined)
    throw new TlsError(`${prefix}key: has no effect alone; expected ${prefix}cert too`);
  const named = (option: keyof TlsOptions, path: string): NamedFile => ({ name: `${prefix}${option}`, path });
  const checks = { rejectUnauthorized: insecure !== true, ...(sni !== undefined && { servername: sni }) };
  const trusted = cacert === undefined ? {} : { ca: readCaCertificates(named('cacert', cacert)).map(String) };
  if (cert === undefined) return { ...checks, ...trusted };
  const certFile = named('cert', cert);
  const pair = readKeyPair(certFile, key === undefined ? certFile : named('key', key), keyPass);
  return { ...checks, secureContext: contextOf({ ...trusted, cert: pair.cert, key: pair.key }, certFile) };
}
