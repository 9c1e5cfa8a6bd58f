import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { freePorts } from '../../test/support/free-ports.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { Contestant } from './contestant.ts';
import { ServerProcess } from './server-process.ts';

/** Exits with an error message when etcd or its load generator is not installed. */
export function requireEtcd(): void {
  for (const program of ['etcd', 'etcdctl', 'h2load']) {
    try {
      execFileSync(program, [program === 'etcdctl' ? 'version' : '--version'], { stdio: 'ignore' });
    } catch {
      process.stderr.write(
        `This benchmark compares coterie to etcd and cannot run ${program}: install Debian's packages etcd-server, ` +
          'etcd-client and nghttp2-client.\n',
      );
      process.exit(1);
    }
  }
}

/** Starts an etcd cluster with its log on disk. The leader is listed first, so clients connect to it. */
export async function startEtcd(members: number): Promise<Contestant> {
  const directory = temporaryDirectory();
  const ports = await freePorts(2 * members);
  const peers = ports.slice(members).map((port, i) => `e${i}=http://127.0.0.1:${port}`);
  const servers = peers.map((peer, i) => {
    const [name, peerUrl] = peer.split('=') as [string, string];
    const clientUrl = `http://127.0.0.1:${ports[i]}`;
    const flags = ['--name', name, '--data-dir', join(directory, name), '--log-level', 'error'];
    flags.push('--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl);
    flags.push('--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl);
    flags.push('--initial-cluster', peers.join(','), '--initial-cluster-state', 'new');
    return new ServerProcess(`etcd ${name}`, ports[i]!, 'etcd', flags);
  });
  for (const server of servers) await server.untilReady(async () => statusOf(server).leader !== 0);
  const leader = servers.find(server => statusOf(server).isLeader)!;
  return new Contestant('etcd', [leader, ...servers.filter(server => server !== leader)]);
}

interface EndpointStatus {
  readonly Status: { readonly header: { readonly member_id: number }; readonly leader: number };
}

function statusOf({ port }: ServerProcess): { readonly leader: number; readonly isLeader: boolean } {
  const flags = ['--endpoints', `127.0.0.1:${port}`, 'endpoint', 'status', '--write-out', 'json'];
  const text = execFileSync('etcdctl', flags, { encoding: 'utf8', env: { ...process.env, ETCDCTL_API: '3' } });
  const [{ Status }] = JSON.parse(text) as [EndpointStatus];
  return { leader: Status.leader, isLeader: Status.leader === Status.header.member_id };
}
