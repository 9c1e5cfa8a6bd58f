import { describe, expect, it, onTestFinished } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import type { Overview } from '../../src/node/reporting/views.ts';
import { nodesSeenBy } from '../e2e/test-cluster.ts';
import { isLong } from '../support/long.ts';
import { until } from '../support/until.ts';
import { DEPLOYMENTS, OLD_RELEASE, UpgradingCluster } from './upgrading-cluster.ts';
import { Writers } from './writers.ts';

/** `default-settings.test.ts` upgrades `coterie start` at every commit. */
const CASES = [{ name: 'coterie server', nonVoter: 'last', shards: 1 }] as const;

const LONG_CASES = [
  { name: 'coterie start on disk', nonVoter: 'first', shards: 2 },
  { name: 'coterie start in memory', nonVoter: 'last', shards: 1 },
] as const;

/** Every node knows the version of every other one, and its console finds the cluster healthy. */
async function expectConsoles(upgrading: UpgradingCluster): Promise<void> {
  const { cluster } = upgrading;
  for (const [index, node] of cluster.nodes.entries()) {
    const seen = await nodesSeenBy(cluster.client(index));
    for (const other of cluster.nodes)
      expect(seen.get(other.name)!.get('version')).toBe(upgrading.isOld(other) ? OLD_RELEASE : manifest.version);
    const get = (path: string) => fetch(`http://127.0.0.1:${node.httpPort}${path}`);
    const paths = ['/metrics', ...[0, 1, 2, 3].map(db => `/console/key?db=${db}&key=counter`)];
    for (const { status, url } of await Promise.all(paths.map(get))) expect(status, url).toBe(200);
    await until(`the console of ${node.name} has a report from every node`, async () => {
      const overview = (await (await get('/console/overview')).json()) as Overview;
      return overview.cluster.nodes.filter(({ contact }) => contact === 'reports').length === cluster.nodes.length;
    });
  }
}

/** Backs up all nodes through one node of each version. */
async function expectBackups(upgrading: UpgradingCluster, name: string): Promise<void> {
  const { cluster } = upgrading;
  for (const node of new Map(cluster.nodes.map(each => [each.program, each])).values()) {
    const { status, stdout, stderr } = await node.cli('backup', '--all', `${name}-${node.name}`);
    expect({ status, stderr }, `through ${node.name}`).toEqual({ status: 0, stderr: '' });
    expect(stdout.trim().split('\n')).toHaveLength(cluster.nodes.length);
  }
}

/** Makes the voters compact their logs, so that a new voter needs a snapshot. */
async function fillLog({ cluster, deployment }: UpgradingCluster): Promise<void> {
  const client = cluster.client(0, deployment.strongDbs[0]);
  for (let i = 0; i < 12; i++)
    await until('the log grows', async () => (await client.set('filler', Buffer.alloc(1 << 20, i))) === 'OK');
}

describe('A rolling upgrade and a resharding lose no acknowledged write', { timeout: 1_800_000 }, () => {
  it.each(isLong ? [...CASES, ...LONG_CASES] : CASES)(
    '$name, from $shards shards, with the node without a voter $nonVoter',
    async ({ name, nonVoter, shards }) => {
      const deployment = DEPLOYMENTS[name];
      const { hasDisks } = deployment;
      const upgrading = new UpgradingCluster(deployment);
      const { nodes } = upgrading.cluster;
      let writers: Writers | undefined;
      onTestFinished(async ({ task }) => {
        if (task.result?.state === 'fail') console.info(upgrading.log.join('\n'));
        await Promise.all([writers?.stop(), upgrading.cluster.close()]);
      });
      const reshard = async (count: number): Promise<void> => {
        const flags = ['--db', String(deployment.strongDbs[0]), '--shards', String(count)];
        expect(await upgrading.cluster.cli('reshard', ...flags)).toMatchObject({ status: 0, stderr: '' });
      };
      await upgrading.start();
      if (shards > 1) await reshard(shards);
      writers = new Writers(upgrading.cluster, deployment);
      await writers.untilProgress();
      await fillLog(upgrading);

      let restarts = 0;
      /**
       * Restarts an old node that has the given role, if there is one, and runs the cluster like that for a while. Roles
       * can change: the fourth node replaces a voter that has no disk, or under an old leader one that is slow to return.
       */
      const restart = async (role: 'follower' | 'voter' | 'non-voter', program: 'old' | 'new'): Promise<void> => {
        const { leader, voters } = await upgrading.group();
        const candidates = {
          follower: voters.filter(node => node !== leader),
          voter: [leader, ...voters],
          'non-voter': nodes.filter(node => !voters.includes(node)),
        }[role];
        const node = candidates.find(each => upgrading.isOld(each));
        if (node === undefined) return;
        await upgrading.restart(node, program);
        const group = await upgrading.group();
        await Promise.all([
          writers.untilProgress(),
          upgrading.untilLogVersionAgreed(),
          expectConsoles(upgrading),
          // The writers go on during a backup, so each one takes longer than the last.
          hasDisks && (++restarts === 1 || isLong) && expectBackups(upgrading, `restart-${restarts}`),
        ]);
        const shown = group.voters.map(node => `${node.name} ${upgrading.isOld(node) ? 'old' : 'new'}`).join(', ');
        console.info(`${role} restarted as ${program}; voters: ${shown}; leader: ${group.leader.name}`);
      };

      if (nonVoter === 'first') await restart('non-voter', 'new');
      // An old leader serves a new follower.
      await restart('follower', 'new');
      // Without a disk a voter ends with its process. If it is the last old one, the log moves on, and it cannot come back.
      if (!hasDisks) await restart('voter', 'old');
      await restart('voter', 'new');
      // Slots move between shards whose voters run both releases.
      if (shards > 1) for (const count of [shards + 1, shards]) await reshard(count);
      // A new leader serves an old follower that has restarted.
      if (hasDisks)
        do await restart('voter', 'old');
        while (upgrading.isOld((await upgrading.group()).leader));
      while ((await upgrading.group()).voters.some(node => upgrading.isOld(node))) await restart('voter', 'new');
      await restart('non-voter', 'new');

      await upgrading.untilLogVersionAgreed();
      writers.upgraded();
      await reshard(3);
      await Promise.all([writers.untilProgress(), expectConsoles(upgrading)]);

      await writers.stop();
      await writers.expectAllWrites();
      expect([...writers.unexpectedErrors]).toEqual([]);
      expect(nodes.filter(node => !node.isRunning)).toEqual([]);
      expect(upgrading.errors).toEqual([]);
      console.info(writers.summary);
    },
  );
});
