import type { X509Certificate } from 'node:crypto';
import {
  createSecureContext,
  DEFAULT_CIPHERS,
  type SecureContext,
  type SecureContextOptions,
  type SecureVersion,
} from 'node:tls';
import type { TlsConfig, TlsFiles } from '../../config/config.ts';
import type { CertificateInfo } from '../../node/options/vitals.ts';
import { fileError, type NamedFile, readCaCertificates, readKeyPair, TlsError } from './pem-files.ts';

/** One validated set of certificates and keys, ready for handshakes. */
export interface Credentials {
  readonly files: TlsFiles;
  /** For a server, which makes its own context. */
  readonly options: SecureContextOptions;
  /** For dialling. */
  readonly context: SecureContext;
  readonly expiries: readonly CertificateInfo[];
}

/** Extended key usages (RFC 5280, 4.2.1.12). */
const USAGES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;

/** @throws TlsError */
export function readCredentials(config: TlsConfig): Credentials {
  const { files } = config;
  const named = (name: keyof TlsFiles): NamedFile => ({ name, path: files[name]! });
  const certFile = named('tls-cert-file');
  const { chain, cert, key } = readKeyPair(certFile, named('tls-key-file'), config.keyPass);
  checkUsages(chain[0]!, certFile, config.cluster === 'no' ? ['serverAuth'] : ['serverAuth', 'clientAuth']);
  const caCertificates = files['tls-ca-cert-file'] === undefined ? [] : readCaCertificates(named('tls-ca-cert-file'));
  const versions = config.protocols.split(' ') as SecureVersion[];
  const options: SecureContextOptions = {
    cert,
    key,
    // Set even if empty: without the option Node.js trusts all public CAs.
    ca: caCertificates.map(String),
    minVersion: versions[0]!,
    maxVersion: versions.at(-1)!,
    ciphers: ciphersOf(config),
  };
  const expiries = [expiryOf('tls-cert-file', chain)];
  if (caCertificates.length > 0) expiries.push(expiryOf('tls-ca-cert-file', caCertificates));
  return { files, options, context: contextOf(options, certFile), expiries };
}

/** Makes a context with the certificate of `certFile`. @throws TlsError if OpenSSL finds it too weak. */
export function contextOf(options: SecureContextOptions, certFile: NamedFile): SecureContext {
  try {
    return createSecureContext(options);
  } catch (error) {
    throw fileError(certFile, `is refused by OpenSSL (${reasonOf(error as Error)}); expected another certificate`);
  }
}

/** The reason of a TLS error, without OpenSSL's codes and source file names. */
export function reasonOf(error: Error): string {
  if ('reason' in error) return String(error.reason).trim();
  // A write error carries the reason only in its message.
  return /:SSL routines:\w*:([^:]+)/.exec(error.message)?.[1] ?? error.message;
}

function checkUsages(own: X509Certificate, file: NamedFile, needed: readonly (keyof typeof USAGES)[]): void {
  // A certificate without extended key usages allows all.
  const usages: readonly string[] | undefined = own.keyUsage;
  const missing = needed.find(usage => usages?.includes(USAGES[usage]) === false);
  if (missing !== undefined)
    throw fileError(file, `lacks the extended key usage ${missing}; expected one for ${needed.join(' and ')}`);
}

/** Node.js takes one list for both versions, in which the names of TLS 1.3 begin with `TLS_`. */
function ciphersOf({ ciphers, ciphersuites }: TlsConfig): string {
  const listFor = (setting: string, given: string | undefined, isTls13: boolean, example: string): string => {
    const belongs = (name: string) => name.startsWith('TLS_') === isTls13;
    if (given === undefined) return DEFAULT_CIPHERS.split(':').filter(belongs).join(':');
    if (given.split(':').every(belongs) && matchesAnyCipher(given)) return given;
    throw new TlsError(`${setting}: ${JSON.stringify(given)} is not allowed; expected ciphers such as ${example}`);
  };
  return [
    listFor('tls-ciphersuites', ciphersuites, true, 'TLS_AES_256_GCM_SHA384'),
    listFor('tls-ciphers', ciphers, false, 'ECDHE-RSA-AES256-GCM-SHA384'),
  ].join(':');
}

function matchesAnyCipher(ciphers: string): boolean {
  try {
    createSecureContext({ ciphers, ca: [] });
    return true;
  } catch {
    return false;
  }
}

function expiryOf(setting: keyof TlsFiles, certificates: readonly X509Certificate[]): CertificateInfo {
  return { setting, expiresMs: Math.min(...certificates.map(({ validToDate }) => validToDate.getTime())) };
}
