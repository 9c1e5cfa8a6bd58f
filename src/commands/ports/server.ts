import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { CommandRenames } from '../syntax/command-renames.ts';
import type { ClientsPort } from './clients.ts';
import type { ClusterPort, ClusterViewPort, SentinelPort } from './cluster.ts';
import type { Connection } from './connection.ts';
import type { KeyspacesPort, ScriptsPort } from './keyspaces.ts';
import type { ReplicationPort } from './replication.ts';
import type { RdbExportPort } from './saves.ts';
import type { SettingsPort } from './settings.ts';
import type { ProcessPort, StatsPort } from './stats.ts';
import type { StoragePort } from './storage.ts';

/** What every command on a node gets: clocks, randomness and deferred replies. */
export interface ServerBase {
  wallMs(): number;
  /** Microseconds since the Unix epoch. */
  wallMicros(): number;
  monotonicMs(): number;
  /** A uniform integer in [0, bound). */
  random(bound: number): number;
  /** The limit on the bytes of values or keys in one reply. */
  readonly maxReplyBytes: number;
  /** Undefined without `rename-command`. */
  readonly renames?: CommandRenames | undefined;
  /** Reserves the next position in the connection's reply order. The returned function writes the reply later. */
  deferReply(connection: Connection): (fill: (reply: ReplyWriter) => void) => void;
  /** As `KeyspaceAccess.resizeReply`. */
  resizeReply?(connection: Connection, fromBytes: number, toBytes: number): boolean;
  /** Runs the next slice of a long command in a later event-loop iteration, unless the client has disconnected. */
  runLater(connection: Connection, slice: () => void): void;
}

/** The node and its cluster. A command names the ports that it uses, as in `ConnectionCommand<ClusterPort>`. */
export interface Server
  extends ServerBase,
    ProcessPort,
    StoragePort,
    RdbExportPort,
    ClusterPort,
    ClusterViewPort,
    KeyspacesPort,
    ReplicationPort,
    ClientsPort,
    ScriptsPort,
    SentinelPort,
    SettingsPort,
    StatsPort {}
