import { Command } from 'commander';
import { explainingErrors } from '../../io/archive/archive.ts';
import type { Shell } from '../../io/process/shell.ts';
import { listArchive } from '../../io/transfer/list-archive.ts';

/** `coterie archive`: lists and verifies what nodes have written to their `archive-dir`. */
export function archiveCommand(shell: Shell): Command {
  return new Command('archive')
    .summary('list the moments that an archive can restore')
    .description(
      'Prints the times that each node has archived, those that restore --until accepts, and the last moment before each FLUSHDB and FLUSHALL. ' +
        'Needs no running node. Exits with 1 if it finds a missing or damaged file.',
    )
    .argument('<dir...>', 'the archive-dir of the nodes, or copies of them')
    .option('--verify', 'read every file and compare its checksum')
    .action((directories: readonly string[], { verify }: { readonly verify?: true }) =>
      explainingErrors(() => listArchive(directories, verify === true, shell)),
    );
}
