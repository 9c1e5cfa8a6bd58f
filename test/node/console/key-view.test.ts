import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ReplicaVersion } from '../../../src/commands/ports/replication.ts';
import { keyViewOf, parseKey } from '../../../src/node/console/key-view.ts';
import { escapeBytes } from '../../../src/node/reporting/escape-bytes.ts';

type Version = Omit<ReplicaVersion, 'node' | 'refilling'>;

const value = (dot: string, more: Partial<Version> = {}): Version => ({ status: 'value', dot, writtenMs: 1, ...more });
const tombstone = (dot: string): Version => ({ ...value(dot), status: 'tombstone' });
const logged = (index: number): Version => ({ status: 'value', dot: `log@${index}` });
const ABSENT: Version = { status: 'absent' };
const SILENT: Version = { status: 'no answer' };

function viewOf(versions: readonly Version[], key = Buffer.from('k')) {
  const named = versions.map((version, i) => ({ ...version, node: `n${i + 1}`, refilling: false }));
  return keyViewOf(key, named, 1_000, 'redis-cli');
}

describe('A key on its replicas', () => {
  it.each<[string, readonly Version[]]>([
    ['All 3 replicas have the same version.', [value('a@9'), value('a@9'), value('a@9')]],
    ['The only replica has the key.', [value('a@9')]],
    ['No replica has the key.', [ABSENT, ABSENT, ABSENT]],
    ['No replica has the key.', [tombstone('a@9'), ABSENT, tombstone('a@9')]],
    ['n2 has the newest version. n1 and n3 are stale.', [value('b@9'), value('a@10'), ABSENT]],
    ['n1 has the newest version. n2 is stale.', [value('b@9'), value('a@9')]],
    ['n1 does not have the key. n2 is stale.', [tombstone('a@10'), value('a@9')]],
    ['n2 has the newest version. n1 differs.', [value('a@9', { expiryAtMs: 5 }), value('a@9')]],
    ['n1 has the newest version. n2 is stale. n3 differs.', [logged(10), logged(9), ABSENT]],
    ['n1 and n2 have the newest version. n3 does not respond.', [value('a@9'), value('a@9'), SILENT]],
    ['No replica responds.', [SILENT, SILENT]],
  ])('%s (%#)', (verdict, versions) => {
    expect(viewOf(versions).verdict).toBe(verdict);
  });

  it('shows which replicas have a hint for one that is down', () => {
    const { replicas } = viewOf([value('a@9', { hintsFor: ['n3'] }), value('a@9'), SILENT]);
    expect(replicas.map(({ hintedBy }) => hintedBy)).toEqual([[], [], ['n1']]);
  });

  it.each([
    ['user:1', 'redis-cli COTERIE EXPLAIN user:1'],
    ["it's $(id)", `redis-cli COTERIE EXPLAIN 'it'\\''s $(id)'`],
    ['a"\\\0', `redis-cli --quoted-input COTERIE EXPLAIN '"a\\"\\\\\\x00"'`],
  ])('has a command for the shell: %j', (key, line) => {
    expect(viewOf([ABSENT], Buffer.from(key)).command.line).toBe(line);
  });
});

describe('The bytes of a key', () => {
  it.each<[string, Buffer, readonly string[]]>([
    ['markup and letters of any script are text', Buffer.from('<b>ü 日本 🙂'), ['<b>ü 日本 🙂']],
    ['an escape sequence of a terminal is not', Buffer.from('a\x1b[31m'), ['a', '\\x1b', '[31m']],
    ['nor a change of direction', Buffer.from('\u202eab'), ['', '\\xe2\\x80\\xae', 'ab']],
    ['nor another kind of blank', Buffer.from('a\u00a0'), ['a', '\\xc2\\xa0', '']],
    ['nor what is no UTF-8', Buffer.from('\xff\xe0\x80\x80', 'latin1'), ['', '\\xff', '', '\\xe0\\x80\\x80', '']],
  ])('%s', (_, bytes, parts) => {
    expect(escapeBytes(bytes)).toEqual(parts);
  });

  it('can be typed as they are shown, in double quotes', async () => {
    const bytes = fc.oneof(
      fc.uint8Array(),
      fc.array(fc.nat(0x10ffff)).map(points => Buffer.from(String.fromCodePoint(...points))),
    );
    await fc.assert(
      fc.property(bytes, key => {
        const parts = escapeBytes(key).map((part, i) => (i % 2 === 0 ? part.replaceAll(/["\\]/g, '\\$&') : part));
        return parseKey(`"${parts.join('')}"`).equals(key);
      }),
    );
  });

  it.each(['App\\Models\\x41', '"a" "b"', '"', ' a b '])('are otherwise what is typed: %s', text => {
    expect(parseKey(text).toString()).toBe(text);
  });
});
