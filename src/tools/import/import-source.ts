import { stat } from 'node:fs/promises';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { appendOnlyPartsAt, isNamedAsBase, refuseOutdatedBase, refuseTail } from '../aof/aof-files.ts';
import { megabytes, reporting } from '../progress.ts';
import { RdbReader } from '../rdb/rdb-reader.ts';
import { RefusedError, type ReplicaStream, requestRdb } from '../rdb/replica-stream.ts';
import { connectTo } from '../redis-client/endpoint.ts';
import { type RedisUrl, RespConnection } from '../redis-client/resp-client.ts';
import { DamagedFile, lengthWithoutZeros, readPrefix } from './damaged-file.ts';
import { importFile } from './import-file.ts';
import { importKeys, unmappedDatabases } from './import-keys.ts';
import type { Importer } from './importer.ts';

const CHUNK_BYTES = 1 << 20;

/** Imports an RDB file or an append-only file. @throws Failure */
export async function importPath(path: string, importer: Importer, shell: Shell): Promise<void> {
  try {
    const parts = await appendOnlyPartsAt(path);
    if (parts !== undefined) {
      // Loaded on demand, because it includes a whole node.
      const { importAof } = await import('../aof/import-aof.ts');
      return await reporting(
        shell,
        () => `${importer.seen} keys`,
        () => importAof(parts, importer, shell),
      );
    }
    // A pipe has no size.
    const { size } = await stat(path);
    if (isNamedAsBase(path)) await refuseOutdatedBase(path);
    const chunks = readPrefix(path, CHUNK_BYTES, size > 0 ? await lengthWithoutZeros(path) : undefined);
    await importStream(path, { chunks, byteLength: size || undefined }, importer, shell, async reader => {
      if (size > 0) reader.path = path;
      await importFile(reader, importer, () => refuseOutdatedBase(path));
      await importer.finish();
      await refuseTail(path, reader);
    });
  } catch (error) {
    throw failureOf(error, path);
  }
}

/** Imports the data of a running Redis. @throws Failure */
export async function importRunning(redis: RedisUrl, importer: Importer, shell: Shell): Promise<void> {
  const name = formatAddress(redis.address);
  const socket = connectTo(redis.address);
  try {
    const file = await requestRdb(socket, redis.login);
    if (!('refusal' in file))
      return await importStream(name, file, importer, shell, reader => importFile(reader, importer));
    shell.err(`coterie: ${name} refuses to send an RDB snapshot (${file.refusal}), falling back to SCAN and DUMP\n`);
  } catch (error) {
    throw failureOf(error, name);
  } finally {
    socket.destroy();
  }
  const connection = RespConnection.ofBytes(connectTo(redis.address));
  const progress = (): string => `${importer.seen} keys`;
  try {
    await reporting(shell, progress, () => importKeys(connection, redis.login, importer));
    for (const db of await unmappedDatabases(connection, importer))
      shell.err(`coterie: database ${db} of ${name} has keys, which were not read (see --map)\n`);
  } finally {
    connection.close();
  }
}

async function importStream(
  name: string,
  { chunks, byteLength }: ReplicaStream,
  importer: Importer,
  shell: Shell,
  read: (reader: RdbReader) => Promise<unknown>,
): Promise<void> {
  const reader = new RdbReader(chunks);
  const progress = (): string => {
    const part = byteLength === undefined ? '' : ` of ${megabytes(byteLength)}`;
    return `${megabytes(reader.offset)}${part} MB, ${importer.seen} keys`;
  };
  try {
    await reporting(shell, progress, () => read(reader));
  } catch (error) {
    if (!(error instanceof RdbFormatError)) throw error;
    await importer.finish();
    throw DamagedFile.unreadable(name, reader.offset, error.message);
  }
}

/** File and socket errors are for the user to fix. Anything else is a bug. */
function failureOf(error: unknown, name: string): unknown {
  const isOutside = error instanceof RefusedError || (error instanceof Error && 'code' in error);
  return isOutside ? new Failure(1, `${name}: ${error.message}`) : error;
}
