import { randomUUID } from 'node:crypto';
import { ConfigError } from '../../../config/config.ts';
import { parseConfig } from '../../../config/parse-config.ts';
import { assert } from '../../../lib/assert.ts';
import { thisMachine } from '../../process/machine.ts';
import type { Shell } from '../../process/shell.ts';
import { RunningNode } from '../../startup/run-node.ts';
import { importKeys, unmappedDatabases } from '../import/import-keys.ts';
import type { Importer } from '../import/importer.ts';
import { loadFiles } from '../import/load-files.ts';
import { LocalConnection } from '../local-connection.ts';

const NO_LOG = { info: () => {}, warn: () => {}, error: () => {} };

/**
 * Imports an append-only file. Its commands assume an empty server of their own, and may include `FLUSHALL`. So they run
 * on a temporary node in this process, whose keys are then copied to the cluster.
 *
 * @throws Failure, or the system error for an unreadable file.
 */
export async function importAof(paths: readonly string[], importer: Importer, shell: Shell): Promise<void> {
  const secrets = { password: randomUUID(), 'cluster-secret': randomUUID() };
  const program = { preset: 'redis', name: 'replay', port: 0, 'request-timeout': '60s', ...secrets } as const;
  const config = parseConfig({ flags: {}, env: {}, program, machine: thisMachine() });
  assert(!(config instanceof ConfigError), 'Cannot replay an append-only file: the settings of its node are invalid');
  const node = await new RunningNode(config, NO_LOG).start();
  const source = LocalConnection.ofBytes(node);
  const print = (text: string): void => shell.err(`coterie: ${text}\n`);
  try {
    const files = { paths, isAppendOnly: true, allowsTruncation: true };
    const omissions = await loadFiles(files, node, {
      progress: text => print(`replayed ${text}`),
      warn: print,
      omitIndex: what => importer.omitIndex(what),
    });
    importer.addOmissions(omissions);
    await importKeys(source, [], importer);
    for (const db of await unmappedDatabases(source, importer))
      importer.addOmissions([`not imported: the keys of database ${db} (see --map)`]);
  } finally {
    source.close();
    await node.drain();
  }
}
