import { hash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { digestOf, hasDigest } from '../../../src/tools/dump-files/redis-files.ts';
import type { DataFiles } from '../../../src/tools/import/load-files.ts';
import { temporaryDir } from '../../cli/server-process.ts';

function dumpOf(content: string): DataFiles {
  const path = join(temporaryDir(), 'dump.rdb');
  writeFileSync(path, content, 'latin1');
  return { paths: [path], isAppendOnly: false, allowsTruncation: false };
}

const sha256 = (content: string): string => hash('sha256', Buffer.from(content, 'latin1')).slice(0, 32);

it('an RDB file is identified by its checksum, and also by the digest that 0.6.0 stored', async () => {
  const content = 'REDIS0010keys\xff12345678';
  const dump = dumpOf(content);
  expect(await digestOf(dump)).toBe('3132333435363738');
  expect([await hasDigest(dump, sha256(content)), await hasDigest(dump, sha256('other'))]).toEqual([true, false]);
});

it.each([
  ['was saved with rdbchecksum no', `REDIS0010keys\xff${'\0'.repeat(8)}`],
  ['predates checksums', 'REDIS0004keys\xff1234567\xff'],
  ['is truncated', 'REDIS0010keys'],
  ['is empty', ''],
])('an RDB file that %s is hashed', async (_, content) => {
  expect(await digestOf(dumpOf(content))).toBe(sha256(content));
});
