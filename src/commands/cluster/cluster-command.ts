import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import type { ClusterPort, ClusterViewPort } from '../ports/cluster.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import type { ReplicationPort } from '../ports/replication.ts';
import type { SettingsPort } from '../ports/settings.ts';
import type { StoragePort } from '../ports/storage.ts';

type Ports = ClusterPort & ClusterViewPort & KeyspacesPort & ReplicationPort & SettingsPort & StoragePort;

export type ClusterCommand = ConnectionCommand<Ports>;
export type ClusterContext = Pick<CommandContext<Ports>, 'connection' | 'server'>;

/** Shared by most subcommands of CLUSTER. */
export const CLUSTER_DEFAULTS = { scope: 'connection', flags: ['stale'], group: 'cluster' } as const;
