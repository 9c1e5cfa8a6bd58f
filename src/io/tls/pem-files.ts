import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { decodeConfigFile } from '../../config/config-text.ts';

/** A file, and the setting or option that names it. */
export interface NamedFile {
  readonly name: string;
  readonly path: string;
}

export interface KeyPair {
  /** The certificate, then any intermediate ones. */
  readonly chain: readonly X509Certificate[];
  /** The same in PEM format, as `node:tls` takes it. */
  readonly cert: string;
  /** In PEM format, not encrypted. */
  readonly key: string;
}

/** Many times the size of a system's CA bundle. */
const MAX_FILE_BYTES = 4 << 20;

export function fileError({ name, path }: NamedFile, message: string): TlsError {
  return new TlsError(`${name}: ${JSON.stringify(path)} ${message}`);
}

/** Reads a certificate that is valid now, and its key. Both may be in one file. @throws TlsError */
export function readKeyPair(certFile: NamedFile, keyFile: NamedFile, passPhrase: string | undefined): KeyPair {
  const chain = readCertificates(certFile);
  const own = chain[0]!;
  const key = readKey(keyFile, passPhrase);
  if (!own.checkPrivateKey(key)) {
    if (chain.some(other => other.checkPrivateKey(key)))
      throw fileError(certFile, 'has its certificates in the wrong order; expected the one of the key first');
    throw fileError(keyFile, `is not the key of ${JSON.stringify(certFile.path)}; expected a matching pair`);
  }
  if (hasExpired(own)) throw fileError(certFile, `expired on ${own.validTo}; expected a renewed certificate`);
  if (own.validFromDate.getTime() > Date.now())
    throw fileError(certFile, `is not valid before ${own.validFrom}; expected a valid one, or a correct clock`);
  return { chain, cert: chain.join(''), key: key.export({ type: 'pkcs8', format: 'pem' }).toString() };
}

/** Reads CA certificates. Some, but not all, may have expired. @throws TlsError */
export function readCaCertificates(file: NamedFile): readonly X509Certificate[] {
  const authorities = readCertificates(file);
  if (authorities.every(hasExpired))
    throw fileError(file, `expired on ${authorities[0]!.validTo}; expected a renewed certificate`);
  return authorities;
}

function hasExpired({ validToDate }: X509Certificate): boolean {
  return validToDate.getTime() < Date.now();
}

/** @returns at least one. */
function readCertificates(file: NamedFile): X509Certificate[] {
  return readBlocks(file, 'CERTIFICATE').map(block => {
    try {
      return new X509Certificate(block);
    } catch {
      throw fileError(file, 'has a damaged certificate; expected the file as it was issued');
    }
  });
}

function readKey(file: NamedFile, passPhrase: string | undefined): KeyObject {
  const key = readBlocks(file, 'PRIVATE KEY')[0]!;
  const isEncrypted = /ENCRYPTED( PRIVATE KEY|\n)/.test(key);
  if (isEncrypted && passPhrase === undefined)
    throw fileError(file, 'is encrypted; expected its pass phrase in COTERIE_TLS_KEY_FILE_PASS');
  try {
    return createPrivateKey({ key, passphrase: passPhrase?.replace(/[\r\n]+$/, '') });
  } catch {
    if (isEncrypted) throw fileError(file, 'cannot be decrypted; expected another tls-key-file-pass');
    throw fileError(file, 'has a damaged key; expected the file as it was made');
  }
}

/**
 * The PEM blocks (RFC 7468) whose label ends in `label`, at least one. Text between blocks, byte-order marks, indentation
 * and the kind of line break make no difference.
 */
function readBlocks(file: NamedFile, label: 'CERTIFICATE' | 'PRIVATE KEY'): string[] {
  const decoded = decodeConfigFile(readBytes(file));
  const lines = typeof decoded === 'string' ? decoded.split(/\r\n?|\n/) : [];
  const text = lines.map(line => line.trim()).join('\n');
  const blocks = text
    .split(/(?=-----BEGIN )/)
    .filter(part => new RegExp(`^-----BEGIN [A-Z0-9 ]*${label}-----`).test(part));
  if (blocks.length === 0) throw fileError(file, `has no line -----BEGIN ${label}-----; expected a PEM file`);
  if (!blocks.every(block => new RegExp(`-----END [A-Z0-9 ]*${label}-----`).test(block)))
    throw fileError(file, `is cut off; expected a line -----END ${label}-----`);
  return blocks;
}

function readBytes(file: NamedFile): Buffer {
  try {
    // A pipe or a device might never end.
    const stats = statSync(file.path);
    if (stats.isFile() && stats.size <= MAX_FILE_BYTES) return readFileSync(file.path);
  } catch (error) {
    throw fileError(file, `cannot be read (${(error as NodeJS.ErrnoException).code}); expected a PEM file`);
  }
  throw fileError(file, 'is no regular file of at most 4 MiB; expected a PEM file');
}

/** A TLS setting or file is unusable. The one-line message gives the location, the problem and what is expected. */
export class TlsError extends Error {
  override readonly name = 'TlsError';
}
