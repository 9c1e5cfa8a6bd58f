import type { DumpKind } from '../../lib/ports/dump-files.ts';
import type { SlotRange } from '../../protocol/redis/slots.ts';
import type { Connection } from './connection.ts';

/** The command that a snapshot is written for. A `save` rule counts as `bgsave`, and a shutdown as `save`. */
export type SaveCause = 'save' | 'bgsave' | 'bgrewriteaof';

export interface SavedFile {
  /** When the file was completed; the start of the process if there is none. Unix milliseconds. */
  readonly savedWallMs: number;
  /** The changes that the file lacks. */
  readonly missingChanges: number;
  /** The duration of the last attempt; undefined if there was none. */
  readonly lastDurationMs: number | undefined;
  /** The successful attempts of this process. */
  readonly saves: number;
  readonly consecutiveFailures: number;
}

/** The options of `SHUTDOWN`, or the words of `shutdown-on-sigterm`. */
export interface ShutdownOptions {
  /** Undefined to save only the files that have rules. */
  readonly saves: boolean | undefined;
  /** Whether to stop even if the save fails. */
  readonly isForced: boolean;
}

/** The RDB file and the append-only file of `coterie server`. One snapshot is written at a time. */
export interface ServerSaves {
  /** The causes of the snapshot that is being written; empty if there is none. */
  readonly running: ReadonlySet<SaveCause>;
  /** Like `running`, but empty if a rule has started the snapshot, since any request replaces such a one. */
  readonly requested: ReadonlySet<SaveCause>;
  /** The causes of the snapshot that follows it. */
  readonly scheduled: ReadonlySet<SaveCause>;
  /** For how long the snapshot has been in progress; undefined if there is none. */
  readonly runningForMs: number | undefined;
  describe(kind: DumpKind): SavedFile;
  /** The error reply if this node cannot take snapshots at all. */
  refusal(): string | undefined;
  /** Writes a snapshot that begins now or later. `done` is called once, with an error reply on failure. */
  request(cause: SaveCause, done?: (error: string | undefined) => void): void;
  /** Saves as the options ask. `done` is called once, possibly synchronously, with whether the node may stop. */
  prepareShutdown(options: ShutdownOptions, done: (mayStop: boolean) => void): void;
}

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
