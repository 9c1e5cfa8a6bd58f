/**
 * Prints the subcommand that the image runs if it is given none: `node image-command.js DATA_VOLUME`. The image
 * replaces Redis, unless it is configured as a Coterie node and has no data of either server.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { CONFIG_FILE_VARIABLE, readEnvironment } from '../config/environment.ts';

const SERVER_FILES: readonly string[] = ['coterie/server.json', 'dump.rdb', 'appendonlydir', 'appendonly.aof'];

/** As in the Dockerfile. */
const IMAGE_SETTINGS: Readonly<Record<string, string>> = { COTERIE_BIND: '0.0.0.0', COTERIE_PROTECTED_MODE: 'no' };

function defaultCommand(env: NodeJS.ProcessEnv, volume: string): 'server' | 'start' {
  const settings = readEnvironment(env);
  if (settings.get('COTERIE_PRESET') === 'redis') return 'server';
  if (settings.has('COTERIE_DATA_DIR') || env[CONFIG_FILE_VARIABLE]) return 'start';
  if (SERVER_FILES.some(file => existsSync(join(volume, file)))) return 'server';
  return [...settings].every(([name, value]) => IMAGE_SETTINGS[name] === value) ? 'server' : 'start';
}

process.stdout.write(defaultCommand(process.env, process.argv[2]!));
