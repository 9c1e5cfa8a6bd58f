import { randomUUID } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { ConfigError } from '../../config/config.ts';
import { parseConfig } from '../../config/parse-config.ts';
import { thisMachine } from '../../io/process/machine.ts';
import type { Shell } from '../../io/process/shell.ts';
import { RunningNode } from '../../io/startup/run-node.ts';
import { assert } from '../../lib/assert.ts';
import { DamagedFile, lengthWithoutZeros } from '../import/damaged-file.ts';
import { importKeys, unmappedDatabases } from '../import/import-keys.ts';
import type { Importer } from '../import/importer.ts';
import { type DataFiles, loadFiles } from '../import/load-files.ts';
import { LocalConnection } from '../local-connection.ts';
import type { AofParts } from './aof-files.ts';

const NO_LOG = { info: () => {}, warn: () => {}, error: () => {} };

/**
 * Imports an append-only file. Its commands assume an empty server of their own, and may include `FLUSHALL`. So they run
 * on a temporary node in this process, whose keys are then copied to the cluster.
 *
 * The replay may have run past damage when it notices it. So it starts again on a new node, and stops there.
 *
 * @throws Failure, or the system error for an unreadable file.
 */
export async function importAof({ paths, damage }: AofParts, importer: Importer, shell: Shell): Promise<void> {
  const last = paths.at(-1)!;
  // Zeros may have replaced any number of commands, even if they pass for the start of a long value.
  const allowsTruncation = (await lengthWithoutZeros(last)) === (await stat(last)).size;
  let files: DataFiles = { paths, isAppendOnly: true, allowsTruncation };
  for (;;) {
    try {
      await replayAndCopy(files, importer, shell);
      return importer.addOmissions(damage === undefined ? [] : [`${damage}; only what precedes that was imported`]);
    } catch (error) {
      if (!(error instanceof DamagedFile)) throw error;
      const intactBytes = Math.min(error.offset, await lengthWithoutZeros(error.path));
      files = { ...files, paths: paths.slice(0, paths.indexOf(error.path) + 1), intactBytes };
      damage = error.message;
    }
  }
}

async function replayAndCopy(files: DataFiles, importer: Importer, shell: Shell): Promise<void> {
  const secrets = { password: randomUUID(), 'cluster-secret': randomUUID() };
  const program = { preset: 'redis', name: 'replay', port: 0, 'request-timeout': '60s', ...secrets } as const;
  const config = parseConfig({ flags: {}, env: {}, program, machine: thisMachine() });
  assert(!(config instanceof ConfigError), 'Cannot replay an append-only file: the settings of its node are invalid');
  const node = await new RunningNode(config, NO_LOG).start();
  const source = LocalConnection.ofBytes(node);
  const print = (text: string): void => shell.err(`coterie: ${text}\n`);
  try {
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
