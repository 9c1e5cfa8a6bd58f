import type { NodeName } from '../../ports/outbox.ts';
import { allMembers } from '../../topology/topology.ts';
import type { Backup } from './backup.ts';

/**
 * The members of the cluster that have none of these backups, by the latest topology in them. Joining and departing
 * members count, because they hold keys too. Those that were declared lost could not have been backed up.
 */
export function membersWithoutBackup(backups: readonly Pick<Backup, 'node' | 'topology'>[]): NodeName[] {
  const { topology } = backups.reduce((a, b) => (b.topology.epoch > a.topology.epoch ? b : a));
  const accountedFor = new Set([...backups.map(({ node }) => node), ...(topology.change?.lost ?? [])]);
  return allMembers(topology)
    .map(({ name }) => name)
    .filter(name => !accountedFor.has(name));
}
