import { globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { writeDurably } from '../../io/disk/durable-files.ts';
import { readStateFile } from './server-state.ts';

const FILE = 'saves.json';

const known = z.object({
  /** Relative to the data directory, so that both can move together. */
  path: z.string(),
  /** What the file may be: nothing if there was none, and two versions while it is being replaced. */
  fingerprints: z.array(z.string()),
});

const record = z.object({ cluster: z.string(), rdb: known, aof: known });

/** The files of Redis as a node last saw or wrote them. Its data directory is at least as new as they are. */
export type SaveRecord = Readonly<z.output<typeof record>>;

/** Undefined until the node has served clients, and in a directory of 0.4.0. @throws Failure */
export function readSaveRecord(dataDir: string): SaveRecord | undefined {
  return readStateFile(join(dataDir, FILE), record, 'delete it');
}

/** @throws the system error. */
export function writeSaveRecord(dataDir: string, next: SaveRecord): Promise<void> {
  return writeDurably(join(dataDir, FILE), `${JSON.stringify(next)}\n`);
}

/** A data directory of this cluster in `dir`, under one of the default names. @throws Failure */
export function dataDirOfCluster(dir: string, cluster: string): string | undefined {
  return globSync(`{coterie,coterie-*}/${FILE}`, { cwd: dir })
    .map(path => join(dir, dirname(path)))
    .find(dataDir => readSaveRecord(dataDir)?.cluster === cluster);
}
