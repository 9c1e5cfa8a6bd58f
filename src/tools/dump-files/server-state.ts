import { globSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { makeDirectory, syncDirectory } from '../../io/disk/blocking-files.ts';
import { Failure } from '../../io/process/failure.ts';
import type { DataFiles } from '../import/load-files.ts';
import { fingerprintOf, hasDigest } from './redis-files.ts';

const FILE = 'server.json';

const state = z.object({
  /** The node's name, which must outlive the host name of a container. */
  name: z.string(),
  /** The Redis files that the node has offered to a new cluster (`DatasetOffer`). */
  offer: z.object({ token: z.string(), digest: z.string(), fingerprint: z.string(), isLoaded: z.boolean() }).optional(),
});

/** What `coterie server` keeps in the data directory, beside the store. */
export type ServerState = Readonly<z.output<typeof state>>;

/** Undefined at the first start. @throws Failure */
export function readServerState(dataDir: string): ServerState | undefined {
  return readStateFile(join(dataDir, FILE), state, 'restore it');
}

/** Reads a JSON file of the data directory; undefined if there is none. @throws Failure */
export function readStateFile<T>(path: string, schema: z.ZodType<T>, remedy: string): T | undefined {
  try {
    return schema.parse(JSON.parse(readFileSync(path, 'utf8')));
  } catch (error) {
    const { code = 'damaged' } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return undefined;
    throw new Failure(1, `${path} cannot be read (${code}): correct its permissions, or ${remedy}`);
  }
}

/** A data directory of `coterie server` beside this one that has loaded these files. @throws Failure */
export async function siblingWith(dataDir: string, files: DataFiles): Promise<string | undefined> {
  const parent = dirname(dataDir);
  for (const path of globSync(`coterie*/${FILE}`, { cwd: parent })) {
    const sibling = join(parent, dirname(path));
    const offer = readServerState(sibling)?.offer;
    if (offer?.isLoaded && offer.fingerprint === fingerprintOf(files) && (await hasDigest(files, offer.digest)))
      return sibling;
  }
  return undefined;
}

/** Replaces the state atomically and durably, and creates the directory if necessary. @throws Failure */
export function writeServerState(dataDir: string, next: ServerState): void {
  const path = join(dataDir, FILE);
  try {
    makeDirectory(dataDir);
    writeFileSync(`${path}.new`, `${JSON.stringify(next)}\n`, { flush: true });
    renameSync(`${path}.new`, path);
    syncDirectory(dataDir);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new Failure(1, `${dataDir} cannot be written (${code}): correct its permissions, or choose another dir`);
  }
}
