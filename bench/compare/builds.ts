import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../test/support/free-ports.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { Contestant, command } from '../harness/contestant.ts';
import { ServerProcess } from '../harness/server-process.ts';
import { leaderOf, untilFormed } from '../harness/start-coterie.ts';
import { installCoterie } from '../harness/start-server.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
export const PASSWORD = 'password-of-the-benchmark';

/** Like the Redis that it is compared with, a node saves no snapshots. With `appendonly`, `save ""` would save each minute. */
const STORAGE = {
  memory: ['--appendonly', 'no', '--save', ''],
  disk: ['--appendonly', 'yes', '--save', '86400 1', '--shutdown-on-sigterm', 'nosave'],
} as const;

/** A version of Coterie. */
export interface Build {
  readonly name: string;
  /** The path of the executable `coterie`. */
  readonly program: string;
  readonly nodeArgs?: readonly string[];
}

export async function buildCheckout(): Promise<Build> {
  return { name: 'checkout', program: await installCoterie() };
}

/** Extracts a commit under `.cache`, and bundles it with its own script. @throws an Error for an unknown commit. */
export function buildCommit(revision: string): Build {
  const resolved = spawnSync('git', ['rev-parse', '--verify', '--short=8', `${revision}^{commit}`], { cwd: ROOT });
  if (resolved.status !== 0) throw new Error(`--against: "${revision}" is not a commit of this repository`);
  const name = String(resolved.stdout).trim();
  const folder = join(ROOT, '.cache', `commit-${name}`);
  if (!existsSync(folder)) {
    mkdirSync(dirname(folder), { recursive: true });
    const unfinished = mkdtempSync(`${folder}-`);
    const sources = ['package.json', 'src', 'scripts', 'console', 'lua'];
    const archive = execFileSync('git', ['archive', name, ...sources], { cwd: ROOT, maxBuffer: 1 << 28 });
    execFileSync('tar', ['-xf', '-', '-C', unfinished], { input: archive });
    execFileSync(process.execPath, [join(unfinished, 'scripts/bundle.ts')]);
    renameSync(unfinished, folder);
  }
  return { name, program: join(folder, 'dist/bin/main.js') };
}

/** Starts a cluster of `coterie-server` with `PASSWORD`. Its leader is the first server. */
export async function startServers(build: Build, nodes: number, storage: 'memory' | 'disk'): Promise<Contestant> {
  const ports = await freePorts(2 * nodes);
  const busPorts = ports.slice(nodes);
  const servers = busPorts.map((busPort, i) => {
    const args = [...(build.nodeArgs ?? []), build.program.replace(/main\.[jt]s$/, 'server-$&')];
    args.push('--name', `n${i + 1}`, '--bind', '127.0.0.1', '--port', String(ports[i]), '--requirepass', PASSWORD);
    args.push('--cluster-port', String(busPort), '--dir', temporaryDirectory());
    args.push(...STORAGE[storage]);
    if (nodes > 1) args.push('--join', busPorts.map(port => `127.0.0.1:${port}`).join(','));
    return new ServerProcess(`coterie n${i + 1}`, ports[i]!, process.execPath, args);
  });
  await untilFormed(servers);
  for (const server of servers) await server.untilReady(async () => (await command(server, 'DEL', 'missing')) === 0);
  const leader = await leaderOf(new Contestant(build.name, servers));
  return new Contestant(build.name, [leader, ...servers.filter(server => server !== leader)]);
}
