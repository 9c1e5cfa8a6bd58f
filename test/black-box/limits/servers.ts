import type { RedisProcess } from '../../commands/redis-process.ts';
import { peakResidentMibOf } from '../../support/resident-memory.ts';
import type { Cluster } from '../cluster.ts';
import { Connection } from '../connection.ts';
import { STRONG } from '../outcome.ts';
import type { Watchdog } from '../watchdog.ts';
import type { Server } from './scenario.ts';

export function redisServer(redis: RedisProcess, watchdog: Watchdog): Server {
  const connect = (db: number): Connection => {
    const connection = new Connection(`Redis (database ${db})`, { path: redis.socketPath }, watchdog);
    connection.send([['SELECT', `${db}`]]);
    return connection;
  };
  const control = connect(0);
  return {
    connect,
    configure: async (name, value) => void (await control.must('CONFIG', 'SET', name, value)),
    withoutFollower: action => action().then(() => 0),
    peakResidentMib: () => peakResidentMibOf(redis.pid),
  };
}

export function coterieServer(cluster: Cluster): Server {
  const { nodes } = cluster;
  /** What `configure` has set, as flags for a node that restarts. */
  const flags: string[] = [];
  return {
    connect: (db, node = 0) => nodes[node % nodes.length]!.connect(db),
    async configure(name, value) {
      flags.push(`--${name}`, value);
      for (const node of nodes) await node.visit(STRONG, connection => connection.must('CONFIG', 'SET', name, value));
    },
    async withoutFollower(action) {
      const leader = await cluster.leader();
      // Not the first node, through which scenarios write.
      const follower = nodes.slice(1).find(node => node !== leader);
      await follower?.stop('SIGTERM');
      await action();
      follower?.start(flags);
      await cluster.untilHealthy();
      return nodes.indexOf(follower ?? leader);
    },
    peakResidentMib: () => Math.max(...nodes.map(({ pid }) => peakResidentMibOf(pid!))),
  };
}
