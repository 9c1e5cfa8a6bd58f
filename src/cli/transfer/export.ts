import { Command } from 'commander';
import type { Shell } from '../../io/process/shell.ts';
import { parseDatabaseMap } from '../../tools/database-map.ts';
import { exportCluster } from '../../tools/export.ts';
import { addNodeOptions, type NodeOptions, nodeOf } from '../node-address.ts';
import { addTlsOptions } from '../tls-options.ts';
import { isRedisUrl, parseRedisUrl, type RedisTlsOptions } from './redis-url.ts';

interface Options extends NodeOptions, RedisTlsOptions {
  readonly map?: string;
  readonly fieldExpiry: boolean;
}

/** `coterie export`: copies the keys and functions of a running cluster to an RDB file or a Redis server. */
export function exportCommand(shell: Shell): Command {
  const command = new Command('export')
    .summary('export the keys of a running cluster to Redis')
    .description(
      'Writes the keys and functions of a running cluster to an RDB file, or to a running Redis 7 or later, whose keys of the same names are overwritten. A strong keyspace is exported as of one point in time.',
    )
    .argument('<target>', 'a file, or redis://[[user:]password@]host[:port][/database]; rediss:// for TLS')
    .option(
      '--map <from=to,…>',
      'export only these databases, under these numbers (default: all, with the same numbers; with a database in the URL, the one that import would fill)',
    )
    .option('--no-field-expiry', 'export hash fields as if they never expired, for Redis before 7.4');
  addTlsOptions(addNodeOptions(command), '--target-', "the target's");
  return command.action((text: string, options: Options) => {
    const node = nodeOf(options, shell.env);
    const target = isRedisUrl(text) ? parseRedisUrl(text, options, shell.env, 'target') : text;
    return exportCluster(
      node,
      { target, pairs: parseDatabaseMap(options.map), fieldExpiry: options.fieldExpiry },
      shell,
    );
  });
}
