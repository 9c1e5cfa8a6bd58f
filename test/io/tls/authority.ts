import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import type { TlsConfig } from '../../../src/config/config.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** The paths of a certificate and its key. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
}

export interface Wishes {
  readonly days?: number;
  /** The subject's alternative names, as openssl takes them. */
  readonly names?: string;
  readonly usages?: string;
  /** The intermediate authority that signs. */
  readonly by?: Issued;
  readonly isAuthority?: boolean;
}

const NEW_KEY = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];

export function openssl(...args: readonly string[]): void {
  execFileSync('openssl', args, { stdio: 'pipe' });
}

/** Older versions and LibreSSL lack `req -CA`. */
function requireOpenssl3(): void {
  const version = spawnSync('openssl', ['version'], { encoding: 'utf8' }).stdout?.trim() ?? 'none';
  if (!/^OpenSSL [3-9]/.test(version)) throw new Error(`The TLS tests need OpenSSL 3, and this machine has ${version}`);
}

/**
 * A certificate authority made with openssl. Create it outside of tests: its files are removed after the test file has
 * run.
 */
export class Authority {
  readonly directory = temporaryDirectory();
  readonly cert = join(this.directory, 'ca.crt');
  readonly #key = join(this.directory, 'ca.key');
  #issued = 0;

  constructor(name = 'authority') {
    requireOpenssl3();
    openssl('req', '-x509', ...NEW_KEY, '-subj', `/CN=${name}`, '-days', '90', '-keyout', this.#key, '-out', this.cert);
    afterAll(() => rmSync(this.directory, { recursive: true }));
  }

  issue(name: string, wishes: Wishes = {}): Issued {
    const { days = 30, names = 'IP:127.0.0.1,DNS:localhost', usages = 'serverAuth,clientAuth' } = wishes;
    const by = wishes.by ?? { cert: this.cert, key: this.#key };
    const base = join(this.directory, `${name}-${++this.#issued}`);
    const [cert, key] = [`${base}.crt`, `${base}.key`];
    const extensions = wishes.isAuthority
      ? ['basicConstraints=critical,CA:TRUE']
      : ['basicConstraints=CA:FALSE', `subjectAltName=${names}`, `extendedKeyUsage=${usages}`];
    const signed = ['-CA', by.cert, '-CAkey', by.key, ...extensions.flatMap(each => ['-addext', each])];
    const subject = ['-subj', `/CN=${name}`, '-days', String(days)];
    openssl('req', '-x509', ...NEW_KEY, ...subject, ...signed, '-keyout', key, '-out', cert);
    return { cert, key };
  }

  /** The files of a node with a new certificate. */
  settingsFor(name: string, wishes?: Wishes): Record<keyof TlsConfig['files'], string> {
    const { cert, key } = this.issue(name, wishes);
    return { 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': this.cert };
  }

  /** For `node:tls`: trusts this authority and shows a certificate. */
  clientOptions({ cert, key } = this.issue('client')): { ca: Buffer; cert: Buffer; key: Buffer } {
    return { ca: readFileSync(this.cert), cert: readFileSync(cert), key: readFileSync(key) };
  }

  /** The same for redis-cli and the subcommands. */
  clientFlags({ cert, key } = this.issue('client')): string[] {
    return ['--tls', '--cacert', this.cert, '--cert', cert, '--key', key];
  }
}

/** The settings of TLS for these files, with mutual TLS on the bus. */
export function tlsConfig(files: TlsConfig['files'], changes: Partial<TlsConfig> = {}): TlsConfig {
  const unset = { keyPass: undefined, ciphers: undefined, ciphersuites: undefined };
  return { files, authClients: 'yes', cluster: 'yes', http: false, protocols: 'TLSv1.2 TLSv1.3', ...unset, ...changes };
}
