import { readFileSync } from 'node:fs';
import { type Config, ConfigError } from '../config/config.ts';
import { decodeConfigFile } from '../config/config-text.ts';
import { CONFIG_FILE_VARIABLE } from '../config/environment.ts';
import { type ConfigSources, parseConfig } from '../config/parse-config.ts';
import { Failure } from '../io/process/failure.ts';
import { thisMachine } from '../io/process/machine.ts';
import type { Shell } from '../io/process/shell.ts';
import { isRedisConf, USE_SERVER } from './server/hints.ts';

/**
 * Loads the configuration from flags, the environment and a file.
 *
 * @throws Failure with status 2 and a line for each problem.
 */
export function loadConfig(
  flags: Readonly<Record<string, string>>,
  configFile: string | undefined,
  env: Shell['env'],
): Config {
  const config = parseConfig({ flags, env, file: readSettingsFile(configFile, env), machine: thisMachine() });
  if (config instanceof ConfigError) throw new Failure(2, ...config.problems);
  return config;
}

/** Reads the YAML file that the flag or the environment names, if any. @throws Failure with status 2 */
export function readSettingsFile(configFile: string | undefined, env: Shell['env']): ConfigSources['file'] {
  const name = configFile ?? (env[CONFIG_FILE_VARIABLE] || undefined);
  if (name === undefined) return undefined;
  const text = readText(name);
  if (isRedisConf(text))
    throw new Failure(2, `${name}: expected settings such as port: 6379. For a redis.conf, ${USE_SERVER}`);
  return { name, text };
}

function readText(fileName: string): string {
  const text = decodeConfigFile(readBytes(fileName));
  if (typeof text !== 'string') throw new Failure(2, `${fileName}:${text.line}: ${text.reason}`);
  return text;
}

function readBytes(fileName: string): Buffer {
  try {
    return readFileSync(fileName);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unreadable';
    throw new Failure(
      2,
      `--config: ${JSON.stringify(fileName)} cannot be read (${code}); expected a configuration file`,
    );
  }
}
