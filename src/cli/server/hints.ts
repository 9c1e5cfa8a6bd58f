// Points users who give `coterie start` the arguments of redis-server to the right command.

export const USE_SERVER = 'use coterie server, which takes the arguments of redis-server';

/** @param code Commander's code for the usage error. @returns undefined unless the arguments are those of Redis. */
export async function hintAtServer(args: readonly string[], code: string): Promise<string | undefined> {
  if (code === 'commander.excessArguments')
    return args.some(arg => arg.endsWith('.conf')) ? `for a redis.conf, ${USE_SERVER}` : undefined;
  if (code !== 'commander.unknownOption') return undefined;
  const { isOnlyOfRedis } = await import('../../config/redis/translate.ts');
  const flag = args.map(arg => /^--([\w-]+)/.exec(arg)?.[1] ?? '').find(isOnlyOfRedis);
  return flag && `--${flag} is an option of Redis: ${USE_SERVER}`;
}

/** Whether the first setting in a file is written as for Redis, `port 6379`, rather than as YAML. */
export function isRedisConf(text: string): boolean {
  const first = text.split(/[\r\n]/).find(line => !/^\s*(#|$)/.test(line)) ?? '';
  return /^\s*[a-z][\w-]*[ \t]+(?!:\s)\S/i.test(first);
}
