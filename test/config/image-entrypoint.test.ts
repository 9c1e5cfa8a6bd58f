import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDir } from '../cli/server-process.ts';
import { pathOf, readFile } from '../support/read-file.ts';

const SUBCOMMANDS = Array.from(
  readFile('src/cli/program.ts').matchAll(/^ {2}\['([a-z-]+)', async/gm),
  ([, name]) => name!,
);

/** Runs the entry point among programs that print their command lines. */
function commandFor(...args: readonly string[]): string {
  const bin = temporaryDir();
  for (const name of ['node', 'coterie-server', 'redis-cli'])
    writeFileSync(join(bin, name), `#!/bin/sh\necho ${name} "$@"\n`, { mode: 0o755 });
  writeFileSync(join(bin, 'id'), '#!/bin/sh\necho 1000\n', { mode: 0o755 });
  const options = { env: { PATH: bin }, encoding: 'utf8' } as const;
  return spawnSync('/bin/sh', [pathOf('deploy/image/entrypoint'), ...args], options).stdout.trim();
}

it("the image's entry point runs every subcommand of coterie", () => {
  const names = [...SUBCOMMANDS.filter(name => name !== 'server'), 'help', '--version'];
  expect(names).toContain('reshard');
  expect(names.map(name => commandFor(name, 'x'))).toEqual(names.map(name => `node /app/dist/bin/main.js ${name} x`));
});

it.each([
  ['server a', 'coterie-server a'],
  ['--port 1', 'coterie-server --port 1'],
  ['/etc/redis.conf', 'coterie-server /etc/redis.conf'],
  ['redis-cli ping', 'redis-cli ping'],
  ['/bin/echo a', 'a'],
])("the image's entry point runs %j as the image of Redis does", (line, expected) => {
  expect(commandFor(...line.split(' '))).toBe(expected);
});
