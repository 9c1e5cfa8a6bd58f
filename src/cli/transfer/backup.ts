import { Command } from 'commander';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { IDENTIFIER, IDENTIFIER_RULE } from '../../lib/identifier.ts';
import { requestBackup } from '../../tools/request-backup.ts';
import { addNodeOptions, type NodeOptions, nodeOf } from '../node-address.ts';

interface Options extends NodeOptions {
  readonly all?: true;
}

/** `coterie backup`: backs up the data of one node, or of every node of the cluster. */
export function backupCommand(shell: Shell): Command {
  const command = new Command('backup')
    .summary('back up the data of a running node')
    .description(
      'Makes a node back up its data directory, and prints the path of the backup, which is on that machine, in its ' +
        'backup-dir. A node holds only the keys that it replicates; use --all to back up the whole cluster. Exits with 1 if a backup fails.',
    )
    .argument('<name>', `a name for the backup: ${IDENTIFIER_RULE}`)
    .option('--all', 'back up every node of the cluster, each on its own machine');
  return addNodeOptions(command).action((name: string, options: Options) => {
    if (!IDENTIFIER.test(name))
      throw new Failure(2, `the name ${JSON.stringify(name)} is not allowed; expected ${IDENTIFIER_RULE}`);
    return requestBackup(nodeOf(options, shell.env), name, options.all === true, shell);
  });
}
