// @module-tag slow
// @module-tag heavy

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ConfigError } from '../../src/config/config.ts';
import { parseDirectives } from '../../src/config/redis/directive-syntax.ts';
import { UNSUPPORTED } from '../../src/config/redis/directives.ts';
import { serverConfig } from '../../src/config/redis/server-config.ts';
import { translate } from '../../src/config/redis/translate.ts';
import { isKnownVersion, versionIn } from '../../src/protocol/rdb/file-items.ts';
import { hasRedis8, REDIS_8 } from '../commands/redis-8.ts';
import { RedisProcess } from '../commands/redis-process.ts';
import { hasValkey, VALKEY } from '../commands/valkey.ts';
import { elements, textOf } from '../compatibility/replies.ts';

const SOURCES = { env: {}, machine: { hostname: 'host-1', addresses: ['10.0.0.9'] } };
const HOST = { resolve: (path: string) => path, exists: () => false, storedName: () => undefined, randomSecret: 's' };

/** Why a server would not start with this line. */
function problemsOf(line: string): readonly string[] {
  const problems: string[] = [];
  const translation = translate(parseDirectives(line, 'redis.conf'), problems);
  const config = problems.length > 0 ? undefined : serverConfig(translation, SOURCES, HOST);
  return (config instanceof ConfigError ? config.problems : problems).map(problem => `${line} => ${problem}`);
}

/** Each setting with its default. `CONFIG GET` shows a hidden one only by its name, which is in the executable. */
async function defaultsOf(program: string): Promise<ReadonlyMap<string, string>> {
  const server = await RedisProcess.startProgram(program);
  onTestFinished(() => server.stop());
  const names = readFileSync(program, 'latin1').match(/(?<=\0)[a-z][a-z\d]*(?:-[a-z\d]+)+(?=\0)/g)!;
  const reply = await server.run(['CONFIG', 'GET', '*', ...names].map(word => Buffer.from(word)));
  const words = elements(reply).map(textOf);
  return new Map(words.flatMap((word, i) => (i % 2 === 0 ? [[word, words[i + 1]!]] : [])));
}

/** The keywords that a setting takes, from the error for another one. The last directive prevents a start. */
function keywordsOf(program: string, name: string): readonly string[] {
  const { stderr } = spawnSync(program, [`--${name}`, '?', '--no-such-directive', '1'], { encoding: 'utf8' });
  if (stderr.includes("must be 'yes' or 'no'")) return ['yes', 'no'];
  return /must be one of the following: (.*)/.exec(stderr)?.[1]?.split(', ') ?? [];
}

/** With another value, these ask for something that Coterie cannot do, or need further directives. */
const RESTRICTED = new Set([
  ...UNSUPPORTED.filter(({ isFatal }) => isFatal).flatMap(({ names }) => names),
  ...['tls-cluster', 'tls-replication'],
]);

for (const [name, program, isPresent] of [
  ['Redis 8.8', REDIS_8, hasRedis8()],
  ['Valkey 9.1', VALKEY, hasValkey()],
] as const)
  describe.runIf(isPresent)(name, () => {
    it('has no directive that is refused with its default, or with any of its keywords', async () => {
      const defaults = await defaultsOf(program);
      const lines = [...defaults].flatMap(([directive, standard]) => {
        const hasKeywords = /^[a-z][\w-]*$/i.test(standard) && !RESTRICTED.has(directive);
        const values = [standard, ...(hasKeywords ? keywordsOf(program, directive) : [])];
        return values.map(value => `${directive} ${JSON.stringify(value)}`);
      });
      expect(lines).toEqual(expect.arrayContaining(['key-load-delay "0"', 'shutdown-on-sigint "nosave"']));
      // The test's own server has no TCP port.
      expect(lines.length).toBeGreaterThan(200);
      expect(lines.filter(line => line !== 'port "0"').flatMap(problemsOf)).toEqual([]);
    });

    it('writes a known RDB version', async () => {
      const server = await RedisProcess.startProgram(program);
      onTestFinished(() => server.stop());
      await server.run([Buffer.from('SAVE')]);
      const version = versionIn(readFileSync(server.socketPath.replace(/socket$/, 'dump.rdb')).subarray(0, 9));
      expect(isKnownVersion(version!), `version ${version}`).toBe(true);
    });
  });
