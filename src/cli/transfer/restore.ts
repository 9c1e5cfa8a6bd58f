import { Command, InvalidArgumentError, Option } from 'commander';
import { MAX_PATTERN_BYTES } from '../../commands/syntax/glob.ts';
import { explainingErrors } from '../../io/archive/archive.ts';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { MAX_DB } from '../../protocol/redis/databases.ts';
import { type RestoreOptions, restoreBackups } from '../../tools/restore/restore-backups.ts';
import { type MomentOptions, restoreMoment } from '../../tools/restore/restore-moment.ts';
import { momentOfPoint } from '../../tools/restore-points.ts';
import { addNodeOptions, type NodeOptions, nodeOf } from '../node-address.ts';
import { parseMoment } from './moment.ts';

type Options = NodeOptions & RestoreOptions & Partial<MomentOptions> & { readonly point?: string };

/** `coterie restore`: loads backups, or a moment of an archive, into a running cluster of any size. */
export function restoreCommand(shell: Shell): Command {
  const command = new Command('restore')
    .summary('restore backups or an archive into a running cluster')
    .description(
      'Reads backups of one cluster and writes their keys to a running cluster of any size through one node. If several backups have a key, the ' +
        'newest version wins, field by field in a collection. Each shard of a strong keyspace is restored from the one backup that has applied most of its log. Deleted and expired keys are not restored. Existing keys are overwritten, except with --only-missing. Warns if the backup of a member is missing. Exits with 1 if some slots are in no backup, or not everything in the backups was restored. ' +
        'With --until it restores a moment from the archives of the nodes, and refuses a cluster that has keys unless --db and --match exclude them, or --only-missing or --overwrite says what becomes of them.',
    )
    .requiredOption(
      '--from <dir...>',
      'one or more directories created by COTERIE BACKUP; with --until, the archive-dir of the nodes',
    )
    .option(
      '--until <time>',
      'the moment to restore: ISO 8601, Unix seconds, a form like "1h30m ago", or latest',
      momentOf,
    )
    .addOption(new Option('--point <name>', 'like --until, with the moment of a restore point').conflicts('until'))
    .option('--db <n>', 'restore only this database', databaseOf)
    .option('--to-db <n>', 'with --db: write its keys to this database instead', databaseOf)
    .option('--match <pattern>', 'restore only the keys that match, as in SCAN; repeat it to add patterns', addPattern)
    .addOption(
      new Option('--only-missing', 'keep existing keys, also those that clients write meanwhile').conflicts(
        'overwrite',
      ),
    )
    .option('--overwrite', 'with --until: replace existing keys; those that the moment lacks stay')
    .option('--dry-run', 'write nothing, and print how many keys would be added, replaced or kept')
    .option(
      '--work-dir <dir>',
      "with --until: where to rebuild the data of the nodes, instead of the system's temporary directory",
    )
    .option(
      '--partial',
      'restore even if slots of a sharded keyspace, the archives of several nodes, or files before the latest moment are missing',
    );
  return addNodeOptions(command).action(({ until, point, ...options }: Options) => {
    if (options.toDb !== undefined && options.db === undefined)
      throw new Failure(2, '--to-db needs --db, the database whose keys it gets');
    const address = nodeOf(options, shell.env);
    if (until === undefined && point === undefined) return restoreBackups(address, options, shell);
    return explainingErrors(() =>
      restoreMoment(
        address,
        { ...options, ...(until === undefined ? momentOfPoint(options.from, point!) : { until }) },
        shell,
      ),
    );
  });
}

function momentOf(text: string): MomentOptions['until'] {
  return text === 'latest' ? text : parseMoment(text, Date.now());
}

function databaseOf(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) > MAX_DB)
    throw new InvalidArgumentError(`Expected a number from 0 to ${MAX_DB}.`);
  return Number(text);
}

function addPattern(text: string, earlier: readonly string[] = []): readonly string[] {
  if (text === '' || Buffer.byteLength(text) > MAX_PATTERN_BYTES)
    throw new InvalidArgumentError(`Expected 1 to ${MAX_PATTERN_BYTES} bytes.`);
  return [...earlier, text];
}
