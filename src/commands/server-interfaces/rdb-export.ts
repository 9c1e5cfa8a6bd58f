import type { SlotRange } from '../../protocol/redis/slots.ts';
import type { Connection } from '../core/connection.ts';

/** The error prefix of a node that is no voter of a requested keyspace. Another node may accept the request. */
export const NO_REPLICA = 'ERR this node has no replica of the keyspace';

export interface RdbRequest {
  /** Maps the databases to include to their numbers in the file. */
  readonly databases: ReadonlyMap<number, number>;
  /** False for a file with only the functions. */
  readonly hasKeys: boolean;
  /** False to leave out the expiry of hash fields, which Redis has only since 7.4. */
  readonly hasFieldExpiry: boolean;
  /** `rdbcompression`; by default true. */
  readonly compresses?: boolean;
  /** As in `CopyFilter`. */
  readonly slots?: readonly SlotRange[] | undefined;
}

export interface RdbExportPort {
  /** Starts to send an RDB file as the current command's reply. @returns an error reply if that is not possible. */
  sendRdb(connection: Connection, request: RdbRequest): string | undefined;
}
