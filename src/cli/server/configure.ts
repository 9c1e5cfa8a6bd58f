import { randomUUID } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseAclFile } from '../../commands/acl/acl-file.ts';
import { type Config, ConfigError } from '../../config/config.ts';
import { keyOf, type ParsedLine } from '../../config/redis/directive-syntax.ts';
import { aclLineOf, serverConfig } from '../../config/redis/server-config.ts';
import { translate } from '../../config/redis/translate.ts';
import type { Translation } from '../../config/redis/translation.ts';
import { Failure } from '../../io/process/failure.ts';
import { thisMachine } from '../../io/process/machine.ts';
import type { Shell } from '../../io/process/shell.ts';
import { busSecretOf } from '../../io/startup/bus-secret.ts';
import { readServerState } from '../../tools/dump-files/server-state.ts';
import { readSettingsFile } from '../load-config.ts';
import { renamesOf } from './renames.ts';

/** Validates the directives, and builds the node's configuration. @throws Failure with a line for each problem. */
export async function configure(
  lines: readonly ParsedLine[],
  env: Shell['env'],
  file?: string,
): Promise<{ readonly config: Config; readonly translation: Translation }> {
  const problems: string[] = [];
  const translation = translate(lines, problems);
  const { files } = translation;
  files.dir = resolve(files.dir);
  if (!existsSync(files.dir) || !statSync(files.dir).isDirectory())
    problems.push(`dir: ${JSON.stringify(files.dir)} is not an accessible directory; expected an existing one`);
  problems.push(...(await problemsOfUsers(translation)));
  const renames = await renamesOf(translation.renames, problems);
  if (problems.length > 0) throw new Failure(2, ...problems);
  const config = serverConfig(
    translation,
    { env, file: readSettingsFile(undefined, env), machine: thisMachine() },
    {
      file: file && resolve(file),
      elsewhere: definedElsewhere(lines, file),
      hasPasswordOption: lines.some(line => 'name' in line && line.name === 'requirepass' && isOption(line.origin)),
      resolve: path => resolve(files.dir, path),
      exists: existsSync,
      storedName: dataDir => readServerState(dataDir)?.name,
      randomSecret: randomUUID(),
    },
  );
  if (config instanceof ConfigError) throw new Failure(2, ...config.problems);
  if (config.preset !== 'redis') throw new Failure(2, 'preset: coterie server needs redis; use coterie start instead');
  // Before the process becomes a daemon, whose errors only its log shows.
  const clusterSecret = (await busSecretOf(config)) ?? '';
  return {
    config: { ...config, clusterSecret, redisConf: { ...config.redisConf!, renames: renames?.text } },
    translation,
  };
}

/** See `RedisConf.elsewhere`. */
function definedElsewhere(lines: readonly ParsedLine[], file: string | undefined): Set<string> {
  const directives = lines.flatMap(line => ('problem' in line || line.origin.startsWith(`${file}:`) ? [] : line));
  return new Set(
    directives.filter(({ name, origin }) => ['user', 'requirepass'].includes(name) || isOption(origin)).map(keyOf),
  );
}

function isOption(origin: string): boolean {
  return /^(--|standard input:)/.test(origin);
}

async function problemsOfUsers({ users }: Translation): Promise<string[]> {
  if (users.length === 0) return [];
  const { TABLE } = await import('../../commands/execution/command-lookup.ts');
  return users.flatMap((directive, index) => {
    const { args, note = '' } = directive;
    const origin = directive.origin + note;
    if (users.findIndex(other => other.args[0] === args[0]) < index) return `${origin}: this user is defined twice`;
    const line = aclLineOf(directive);
    if (/\s/.test(args[0]!) || /[\r\n]/.test(line)) return `${origin}: a name or pattern contains white space`;
    const parsed = parseAclFile(Buffer.from(line).toString('latin1'), TABLE);
    return typeof parsed === 'string' ? `${origin}: ${parsed.replace(/^line 1[^:]*: /, '')}` : [];
  });
}
