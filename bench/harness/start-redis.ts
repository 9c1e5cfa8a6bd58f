import { execFileSync } from 'node:child_process';
import { freePorts } from '../../test/support/free-ports.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { Contestant, command } from './contestant.ts';
import { ServerProcess } from './server-process.ts';

/** Exits with an error message when the programs of Redis are not installed. */
export function requireRedis(): void {
  for (const program of ['redis-server', 'redis-benchmark']) {
    try {
      execFileSync(program, ['--version'], { stdio: 'ignore' });
    } catch {
      process.stderr.write(
        `This benchmark compares coterie to Redis and cannot run ${program}: install Debian's packages ` +
          'redis-server and redis-tools (apt-get install redis-server redis-tools).\n',
      );
      process.exit(1);
    }
  }
}

/** For example `7.0.15`; undefined when Redis is not installed. */
export function redisVersion(): string | undefined {
  try {
    const text = execFileSync('redis-server', ['--version'], { encoding: 'utf8' });
    return /v=(\S+)/.exec(text)?.[1];
  } catch {
    return undefined;
  }
}

/**
 * Starts a Redis with replicas, and waits until these are synchronised.
 *
 * @param appendfsync the policy of the append-only file; by default Redis keeps nothing on disk.
 */
export async function startRedis(
  replicas: number,
  appendfsync?: 'always' | 'everysec',
  password?: string,
): Promise<Contestant> {
  const ports = await freePorts(replicas + 1);
  const servers = ports.map((port, index) => {
    const flags = ['--port', String(port), '--bind', '127.0.0.1', '--save', ''];
    flags.push(
      ...(appendfsync === undefined ? ['--appendonly', 'no'] : ['--appendonly', 'yes', '--appendfsync', appendfsync]),
    );
    flags.push('--dir', temporaryDirectory(), '--repl-diskless-sync-delay', '0');
    // A replica may fall behind when all servers share two CPUs. It must not be disconnected then.
    flags.push('--client-output-buffer-limit', 'replica 0 0 0');
    if (password !== undefined) flags.push('--requirepass', password, '--masterauth', password);
    if (index > 0) flags.push('--replicaof', `127.0.0.1 ${ports[0]}`);
    return new ServerProcess(index === 0 ? 'redis' : `redis replica ${index}`, port, 'redis-server', flags);
  });
  for (const [index, server] of servers.entries()) {
    await server.untilReady(async () => {
      const info = String(await command(server, 'INFO', 'replication'));
      return index === 0 ? info.includes('role:master') : info.includes('master_link_status:up');
    });
  }
  return new Contestant('redis', servers);
}
