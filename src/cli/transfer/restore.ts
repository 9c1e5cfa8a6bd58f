import { Command } from 'commander';
import type { Shell } from '../../io/process/shell.ts';
import { type RestoreOptions, restoreBackups } from '../../io/transfer/restore/restore-backups.ts';
import { addNodeOptions, type NodeOptions, nodeOf } from '../node-address.ts';

type Options = NodeOptions & RestoreOptions;

/** `coterie restore`: loads backups into a running cluster of any size. */
export function restoreCommand(shell: Shell): Command {
  const command = new Command('restore')
    .summary('restore backups into a running cluster')
    .description(
      'Reads backups of one cluster and writes their keys to a running cluster of any size through one node. If several backups have a key, the ' +
        'newest version wins, field by field in a collection. Each shard of a strong keyspace is restored from the one backup that has applied most of its log. Deleted and expired keys are not restored. Existing keys are overwritten. Warns if the backup of a member is missing. Exits with 1 if not everything in the backups was restored.',
    )
    .requiredOption('--from <dir...>', 'one or more directories created by COTERIE BACKUP')
    .option('--partial', 'restore a sharded keyspace even if the backups lack some of its slots');
  return addNodeOptions(command).action((options: Options) =>
    restoreBackups(nodeOf(options, shell.env), options, shell),
  );
}
