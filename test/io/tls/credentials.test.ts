import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { TlsConfig, TlsFiles } from '../../../src/config/config.ts';
import { readCredentials } from '../../../src/io/tls/credentials.ts';
import { Authority, openssl, tlsConfig } from './authority.ts';

const DAY_MS = 86_400_000;
const authority = new Authority();
const files = authority.settingsFor('n1');
const textOf = (path: string) => readFileSync(path, 'utf8');
const [cert, key, ca] = Object.values(files).map(textOf) as [string, string, string];

function file(content: string | Buffer): string {
  const path = join(mkdtempSync(join(authority.directory, 'file-')), 'f.pem');
  writeFileSync(path, content);
  return path;
}

function converted(command: string, from: string, ...options: readonly string[]): string {
  const path = file('');
  openssl(command, '-in', from, '-out', path, ...options);
  return path;
}

const encrypted = (command: string) => converted(command, files['tls-key-file'], '-aes256', '-passout', 'pass:Zoë');
const read = (others: Partial<TlsFiles>, changes?: Partial<TlsConfig>) =>
  readCredentials(tlsConfig({ ...files, ...others }, changes));

afterEach(() => vi.useRealTimers());

describe('files read like clean ones', () => {
  const clean = read({}).options;

  it.each<[string, (text: string) => string | Buffer]>([
    ['with a byte-order mark and CRLF', text => `\uFEFF${text.replaceAll('\n', '\r\n')}`],
    ['in UTF-16', text => Buffer.from(`\uFEFF${text}`, 'utf16le')],
    [
      'indented, among other text, without a last line break',
      text => `subject=x\n${text.replace(/^/gm, '  ').trimEnd()}`,
    ],
  ])('%s', (_, spoil) => {
    const [a, b, c] = [cert, key, ca].map(text => file(spoil(text))) as [string, string, string];
    expect(read({ 'tls-cert-file': a, 'tls-key-file': b, 'tls-ca-cert-file': c }).options).toEqual(clean);
  });

  it('with the certificate and the key in one', () => {
    const both = file(key + cert);
    expect(read({ 'tls-cert-file': both, 'tls-key-file': both }).options).toEqual(clean);
  });

  it.each(['pkey', 'ec'])('with a key that openssl %s has encrypted, and a pass phrase from echo', command => {
    expect(read({ 'tls-key-file': encrypted(command) }, { keyPass: 'Zoë\n' }).options).toEqual(clean);
  });
});

describe('one line names the setting and what is wrong', () => {
  it.each<[keyof TlsFiles, string, () => string]>([
    ['tls-cert-file', 'cannot be read (ENOENT)', () => join(authority.directory, 'none')],
    ['tls-cert-file', 'is no regular file', () => authority.directory],
    ['tls-cert-file', 'has no line -----BEGIN CERTIFICATE', () => converted('x509', authority.cert, '-outform', 'der')],
    ['tls-cert-file', 'is cut off', () => file(cert + ca.slice(0, 200))],
    ['tls-cert-file', 'has a damaged certificate', () => file(cert.replace('MII', 'AAA'))],
    ['tls-cert-file', 'has its certificates in the wrong order', () => file(ca + cert)],
    ['tls-key-file', 'has no line -----BEGIN PRIVATE KEY', () => file(cert)],
    ['tls-key-file', 'has a damaged key', () => file(key.replace('MI', 'AA'))],
    ['tls-key-file', 'is not the key of', () => authority.issue('other').key],
    ['tls-key-file', 'is encrypted; expected its pass phrase', () => encrypted('pkey')],
    ['tls-ca-cert-file', 'has no line -----BEGIN CERTIFICATE', () => file('')],
  ])('%s %s', (setting, problem, make) => {
    const path = make();
    expect(() => read({ [setting]: path })).toThrow(`${setting}: "${path}" ${problem}`);
  });

  it('a wrong pass phrase, which it does not show', () => {
    const attempt = () => read({ 'tls-key-file': encrypted('pkey') }, { keyPass: 'wrong' });
    expect(attempt).toThrow(/" cannot be decrypted; expected another tls-key-file-pass$/);
  });

  it.each([
    [31, /^tls-cert-file: .* expired on .* GMT; expected a renewed/],
    [-1, /^tls-cert-file: .* is not valid before /],
  ])('a certificate of 30 days on day %d', (day, line) => {
    vi.setSystemTime(Date.now() + day * DAY_MS);
    expect(() => read({})).toThrow(line);
  });

  it('authorities that have all expired, but not one among others', () => {
    const old = authority.issue('old', { days: 1, isAuthority: true }).cert;
    vi.setSystemTime(Date.now() + 2 * DAY_MS);
    expect(() => read({ 'tls-ca-cert-file': old })).toThrow(/^tls-ca-cert-file: .* expired on /);
    expect(read({ 'tls-ca-cert-file': file(textOf(old) + ca) }).options.ca).toHaveLength(2);
  });

  it('a certificate only for servers, if the node dials others with it', () => {
    const forServer = authority.settingsFor('n1', { usages: 'serverAuth' });
    expect(() => read(forServer)).toThrow('lacks the extended key usage clientAuth');
    expect(() => read(forServer, { cluster: 'no' })).not.toThrow();
  });

  it('a key that OpenSSL finds too short', () => {
    const [weakCert, weakKey] = [file(''), file('')];
    openssl('req', '-x509', '-newkey', 'rsa:512', '-nodes', '-subj', '/CN=n1', '-keyout', weakKey, '-out', weakCert);
    expect(() => read({ 'tls-cert-file': weakCert, 'tls-key-file': weakKey })).toThrow('OpenSSL (ee key too small)');
  });

  it('ciphers that do not exist, or are of the other version', () => {
    expect(() => read({}, { ciphers: 'ROT13' })).toThrow('tls-ciphers: "ROT13" is not allowed');
    expect(() => read({}, { ciphersuites: 'TLS_ROT13' })).toThrow('tls-ciphersuites: "TLS_ROT13" is not allowed');
    expect(() => read({}, { ciphersuites: 'HIGH' })).toThrow('tls-ciphersuites: "HIGH" is not allowed');
  });
});

it('the expiry of a file is that of its first certificate to expire', () => {
  const soon = textOf(authority.issue('soon', { days: 5, isAuthority: true }).cert);
  const { expiries } = read({ 'tls-ca-cert-file': file(ca + soon) });
  expect(expiries.map(({ setting, expiresMs }) => [setting, Math.round((expiresMs - Date.now()) / DAY_MS)])).toEqual([
    ['tls-cert-file', 30],
    ['tls-ca-cert-file', 5],
  ]);
});
