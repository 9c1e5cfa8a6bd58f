import { appendFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { parseServerArguments } from '../../config/redis/directive-syntax.ts';
import type { Translation } from '../../config/redis/translation.ts';
import { packageVersion } from '../../io/package-version.ts';
import { Failure } from '../../io/process/failure.ts';
import { createLog } from '../../io/process/log.ts';
import type { Shell } from '../../io/process/shell.ts';
import { whyDataDirIsUnsupported } from '../../io/startup/platform.ts';
import type { Log } from '../../lib/ports/log.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { REDIS_VERSION } from '../../protocol/redis/redis-version.ts';
import { FirstLoad } from '../../tools/dump-files/first-load.ts';
import { runUntilStopped } from '../run-until-stopped.ts';
import { configure } from './configure.ts';
import { DAEMON_VARIABLE, daemonize, keepPidFile, releaseParent } from './daemon.ts';
import { readDirectives } from './read-directives.ts';
import { supervisorOf } from './supervisor.ts';

export const SERVER_USAGE = `Usage: coterie server [redis.conf] [--directive value…]… [-]

Runs one node in place of redis-server, with --preset redis. A new cluster first loads the
append-only file or dump.rdb in dir, unless load-redis-files is no. To restore a backup,
stop the server, copy the file in and start: it then names the --restore flag to add.

A directive is one of Redis, or one of the settings that "coterie start --help" lists.
With "-", directives are also read from standard input.

  coterie server /etc/redis/redis.conf
  coterie server --port 6380 --requirepass secret --appendonly yes
  coterie server redis.conf --join 10.0.0.1:16379,10.0.0.2:16379,10.0.0.3:16379
`;

/** `coterie server`: runs one node with the arguments of `redis-server`, until it receives a stop request. */
export async function runServer(args: readonly string[], shell: Shell): Promise<void> {
  if (args[0] === '-h' || args[0] === '--help') return shell.out(SERVER_USAGE);
  // Scripts look for `v=`.
  if (args[0] === '-v' || args[0] === '--version')
    return shell.out(`Coterie ${packageVersion()}, in place of Redis server v=${REDIS_VERSION}\n`);
  const parsed = parseServerArguments(args);
  const input = parsed.readsInput ? await buffer(process.stdin) : undefined;
  const { config, translation } = await configure(readDirectives(parsed, input), shell.env, parsed.file);
  const unsupported = whyDataDirIsUnsupported(config['data-dir']);
  if (unsupported !== undefined) throw new Failure(1, unsupported);
  const { process: options, files } = translation;
  const supervisor = supervisorOf(options, shell.env);
  const logFile = options.logfile === '' ? undefined : writableLog(resolve(files.dir, options.logfile));
  // As in Redis, a supervised server stays in the foreground.
  if (options.daemonize && supervisor === undefined && !shell.env[DAEMON_VARIABLE]) return daemonize(args, input);

  // This also hides a password in the arguments from other users.
  process.title = `coterie-server ${formatAddress({ host: config.bind, port: config.port ?? 0 })}`;
  const log = createLog(config, logFile);
  logDirectives(translation, log);
  try {
    const load = await FirstLoad.prepare(config, files, log);
    await runUntilStopped(config, log, {
      redisFiles: load.ports,
      // Redis ignores it, so a closed terminal or a log rotation does not stop the server.
      ignoredSignals: ['SIGHUP'],
      async whenListening(node, signal) {
        if (options.pidfile !== '') keepPidFile(resolve(files.dir, options.pidfile), log);
        releaseParent();
        // The other nodes of a new cluster may be started only after this one.
        if (config.join.length > 0) await supervisor?.notifyReady(log);
        await load.run(node, signal);
        // Test frameworks and scripts wait for this line of Redis.
        log.info('Ready to accept connections');
        if (config.join.length === 0) await supervisor?.notifyReady(log);
      },
    }).catch((error: unknown) => {
      throw load.withAdvice(error);
    });
  } catch (error) {
    // A daemon's standard error has no reader.
    if (logFile !== undefined && error instanceof Failure) for (const line of error.lines) log.error(line);
    throw error;
  }
}

function writableLog(path: string): string {
  try {
    appendFileSync(path, '');
    return path;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new Failure(
      2,
      `logfile: ${JSON.stringify(path)} cannot be written (${code}); expected a writable file, or ""`,
    );
  }
}

function logDirectives({ objections, ignored }: Translation, log: Log): void {
  for (const { text } of objections.values()) log.warn(text);
  if (ignored.size > 0) log.info('these directives have no effect here', { directives: [...ignored].join(' ') });
}
