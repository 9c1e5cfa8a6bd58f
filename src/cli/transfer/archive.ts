import { Command, InvalidArgumentError, Option } from 'commander';
import { explainingErrors } from '../../io/archive/archive.ts';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { IDENTIFIER, IDENTIFIER_RULE } from '../../lib/identifier.ts';
import { listArchive } from '../../tools/list-archive.ts';
import { markPoint, unmarkPoint } from '../../tools/restore-points.ts';
import { parseMoment } from './moment.ts';

interface Options {
  readonly verify?: true;
  readonly mark?: string;
  readonly at?: number;
  readonly unmark?: string;
}

/** `coterie archive`: lists and verifies what nodes have written to their `archive-dir`, and names moments of it. */
export function archiveCommand(shell: Shell): Command {
  return new Command('archive')
    .summary('list or name the moments that an archive can restore')
    .description(
      'Prints the times that each node has archived, those that restore --until accepts, the restore points, and the last moment before each FLUSHDB and FLUSHALL. ' +
        'Needs no running node. Exits with 1 if it finds a missing or damaged file.',
    )
    .argument('<dir...>', 'the archive-dir of the nodes, or copies of them')
    .addOption(new Option('--verify', 'read every file and compare its checksum').conflicts(['mark', 'unmark']))
    .option('--mark <name>', 'make the present a restore point, which no limit removes', nameOf)
    .option('--at <time>', 'with --mark: this moment instead', text => parseMoment(text, Date.now()))
    .addOption(new Option('--unmark <name>', 'remove a restore point').conflicts('mark'))
    .action((directories: readonly string[], { verify, mark, at, unmark }: Options) =>
      explainingErrors(async () => {
        if (mark !== undefined) return markPoint(directories, mark, at, shell);
        if (at !== undefined) throw new Failure(2, '--at needs --mark, the name of the restore point');
        if (unmark !== undefined) return unmarkPoint(directories, unmark);
        return listArchive(directories, verify === true, shell);
      }),
    );
}

function nameOf(text: string): string {
  if (!IDENTIFIER.test(text)) throw new InvalidArgumentError(`Expected ${IDENTIFIER_RULE}.`);
  return text;
}
