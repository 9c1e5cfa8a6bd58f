/** What a follower receives after it has missed 60 MB of writes. Both functions start from an RDB file with `keys` keys. */

import { execFileSync } from 'node:child_process';
import { renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { freePorts } from '../../test/support/free-ports.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { command } from '../harness/contestant.ts';
import { cpuSeconds } from '../harness/proc.ts';
import type { ServerProcess } from '../harness/server-process.ts';
import { addItems, COMMON_SHAPES } from '../harness/shapes.ts';
import { redisServer } from '../harness/start-server.ts';
import { NODES, ServerCluster } from './server-cluster.ts';
import { IN_MEMORY, until, untilDiskRests, untilLoaded } from './servers.ts';

const MISSED_WRITES = 2_850;

export interface CatchUpCosts {
  /** The CPU time of the node that reads the file. */
  readonly loadSeconds: number;
  /** That of the busiest other one. */
  readonly followerSeconds: number;
  readonly receivedBytes: number;
}

export async function measureVoter(program: string, file: string, keys: unknown): Promise<CatchUpCosts> {
  const cluster = await ServerCluster.create(program);
  renameSync(file, join(cluster.directories[0]!, 'dump.rdb'));
  const servers = NODES.map(index => cluster.start(index));
  await untilLoaded(servers[0]!, keys);
  await cluster.untilApplied();
  await Promise.all(servers.map(untilDiskRests));
  const [loadSeconds, ...others] = servers.map(({ pid }) => cpuSeconds(pid));
  const leader = await cluster.untilApplied();
  const follower = leader === 1 ? 2 : 1;
  await servers[follower]!.kill();
  await writeMissed(servers[leader]!);
  const restarted = cluster.start(follower);
  await cluster.untilApplied();
  const receivedBytes = bytesReceivedBy(restarted);
  await cluster.remove();
  return { loadSeconds: loadSeconds!, followerSeconds: Math.max(...others), receivedBytes };
}

/** With the default `repl-backlog-size`. */
export async function measureReplica(file: string, keys: unknown): Promise<CatchUpCosts> {
  const [[port, replicaPort], directory] = [await freePorts(2), temporaryDirectory()];
  const primary = redisServer(port!, dirname(file), ...IN_MEMORY, '--repl-diskless-sync-delay', '0');
  await untilLoaded(primary, keys);
  const loadSeconds = cpuSeconds(primary.pid);
  const startReplica = async (): Promise<ServerProcess> => {
    const replica = redisServer(replicaPort!, directory, ...IN_MEMORY, '--replicaof', '127.0.0.1', String(port));
    const isInSync = async () => String(await command(replica, 'INFO')).includes('master_link_status:up');
    await until('the replica is in sync', [primary, replica], isInSync);
    return replica;
  };
  const first = await startReplica();
  const followerSeconds = cpuSeconds(first.pid);
  await first.kill();
  await writeMissed(primary);
  const restarted = await startReplica();
  const receivedBytes = bytesReceivedBy(restarted);
  await Promise.all([primary.kill(), restarted.kill()]);
  rmSync(directory, { recursive: true });
  return { loadSeconds, followerSeconds, receivedBytes };
}

function writeMissed({ port }: ServerProcess): Promise<void> {
  return addItems(port, 0, COMMON_SHAPES['large strings'], 0, MISSED_WRITES);
}

/** On its open TCP connections. */
function bytesReceivedBy({ pid }: ServerProcess): number {
  const sockets = execFileSync('ss', ['-tinpO'], { encoding: 'utf8' });
  const counts = sockets.matchAll(new RegExp(`pid=${pid},.* bytes_received:(\\d+)`, 'g'));
  return counts.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}
