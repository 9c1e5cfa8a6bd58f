import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import type { ClusterPort } from '../server-ports/cluster.ts';
import type { ClusterViewPort } from '../server-ports/cluster-view.ts';
import type { KeyspacesPort } from '../server-ports/keyspaces.ts';
import type { ReplicationPort } from '../server-ports/replication.ts';
import type { SettingsPort } from '../server-ports/settings.ts';
import type { StoragePort } from '../server-ports/storage.ts';

type Ports = ClusterPort & ClusterViewPort & KeyspacesPort & ReplicationPort & SettingsPort & StoragePort;

export type ClusterCommand = ConnectionCommand<Ports>;
export type ClusterContext = Pick<CommandContext<Ports>, 'connection' | 'server'>;

/** Shared by most subcommands of CLUSTER. */
export const CLUSTER_DEFAULTS = { scope: 'connection', flags: ['stale'], group: 'cluster' } as const;
