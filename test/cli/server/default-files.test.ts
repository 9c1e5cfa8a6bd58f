import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { configure } from '../../../src/cli/server/configure.ts';
import { readDirectives } from '../../../src/cli/server/read-directives.ts';
import { parseServerArguments } from '../../../src/config/redis/directive-syntax.ts';
import { temporaryDir } from '../server-process.ts';

const CACHE = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'coterie');

/** The default files of the packages that scripts/install-test-tools.sh installs, as far as they are readable. */
const INSTALLED = globSync(['/etc/{redis/redis,valkey/valkey}.conf', `${CACHE}/*/etc/{redis,valkey}.conf`]).flatMap(
  path => {
    try {
      return [[path, readFileSync(path, 'latin1')] as const];
    } catch {
      return [];
    }
  },
);

/** @param text in latin1. */
function read(dir: string, text: string) {
  const file = join(dir, 'redis.conf');
  writeFileSync(file, text, 'latin1');
  const options = ['--dir', dir, '--cluster-secret', 'secret'];
  return configure(readDirectives(parseServerArguments([file, ...options]), undefined), {});
}

describe.each([['a short file', 'bind 127.0.0.1\n# A comment\nmaxmemory 1gb\n'] as const, ...INSTALLED])(
  '%s',
  (_, text) => {
    it('is accepted without a warning, also with CRLF, a BOM and Latin-1 comments', async () => {
      const dir = temporaryDir();
      const { config, translation } = await read(dir, text);
      expect([...translation.objections.values()]).toEqual([]);
      const crlf = text.replaceAll('\n', '\r\n');
      for (const variant of [crlf, `\xef\xbb\xbf${crlf}`, `\xef\xbb\xbf# caf\xe9\n${text}\n\t# \xff`])
        expect((await read(dir, variant)).config).toEqual(config);
    });
  },
);

it('an include pattern skips directories, and a value in Latin-1 is refused rather than altered', async () => {
  const dir = temporaryDir();
  mkdirSync(join(dir, 'conf.d', 'old'), { recursive: true });
  writeFileSync(join(dir, 'conf.d', 'port.conf'), 'port 6380');
  expect((await read(dir, `include ${dir}/conf.d/*`)).config.port).toBe(6380);
  await expect(read(dir, '# a\nrequirepass Zo\xeb')).rejects.toMatchObject({
    lines: [expect.stringContaining(':2: not UTF-8')],
  });
});
