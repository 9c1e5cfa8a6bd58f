import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { loadConfig } from '../../src/cli/load-config.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const folder = temporaryDirectory();
afterAll(() => rmSync(folder, { recursive: true }));

const TEXT = 'name: n1\r\npassword: Zoë-𝄞\r\n';
const utf16 = (text: string) => Buffer.from(text, 'utf16le');

function load(bytes: Buffer) {
  const file = join(folder, 'c.yaml');
  writeFileSync(file, bytes);
  return loadConfig({}, file, {});
}

describe('A configuration file', () => {
  it.each([
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a byte-order mark', Buffer.from(`\uFEFF${TEXT}`)],
    ['little-endian UTF-16, as Windows saves it', utf16(`\uFEFF${TEXT}`)],
    ['big-endian UTF-16', utf16(`\uFEFF${TEXT}`).swap16()],
  ])('may be %s', (_, bytes) => {
    expect(load(bytes)).toMatchObject({ name: 'n1', password: 'Zoë-𝄞' });
  });

  it.each([
    [
      'a legacy code page',
      Buffer.from('name: n1\r\npassword: Zoë\r\n', 'latin1'),
      '2: not UTF-8, perhaps a legacy code page',
    ],
    ['a character that is cut off', Buffer.from(TEXT).subarray(0, 23), '2: not UTF-8, perhaps a legacy code page'],
    ['UTF-16 without its mark', utf16('name: n1\n'), '1: a zero byte, perhaps of UTF-16 without its mark'],
    ['half a character of UTF-16', utf16(`\uFEFF${TEXT}`).subarray(0, -1), '1: not valid UTF-16'],
  ])('is refused with the line and the reason if it has %s, and is not quoted', (_, bytes, reason) => {
    expect(() => load(bytes)).toThrow(`${join(folder, 'c.yaml')}:${reason}`);
    expect(() => load(bytes)).toThrow(/; save the file as UTF-8$/);
    expect(() => load(bytes)).not.toThrow(/c\.yaml.*Zo/s);
  });
});

it('a variable in a legacy code page is refused, and does not become another password', () => {
  // Node.js puts U+FFFD in place of the byte.
  expect(() => loadConfig({}, undefined, { COTERIE_PASSWORD: 'Zo\uFFFD' })).toThrow(
    'COTERIE_PASSWORD: the value is not UTF-8',
  );
});
