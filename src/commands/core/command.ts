import type { ClientsPort } from '../ports/clients.ts';
import type { ClusterViewPort } from '../ports/cluster.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import type { Server } from '../ports/server.ts';
import type { Description, KeyPositions } from '../syntax/description.ts';
import type { Blocking } from './blocking.ts';
import type {
  AnyContext,
  CommandContext,
  DatabasesContext,
  DatasetContext,
  IndexContext,
  KeyCommandContext,
  KeyspaceContext,
  PublisherContext,
  ScriptContext,
} from './context.ts';

export const NO_KEYS: KeyPositions = { first: 0, last: 0, step: 0 };
export const FIRST_ARGUMENT: KeyPositions = { first: 1, last: 1, step: 1 };
/** The first argument of a subcommand such as `COTERIE RING key`. */
export const SECOND_ARGUMENT: KeyPositions = { first: 2, last: 2, step: 1 };
/** The second argument of a subcommand such as `COTERIE QUARANTINE DROP key`. */
export const THIRD_ARGUMENT: KeyPositions = { first: 3, last: 3, step: 1 };
export const TWO_KEYS: KeyPositions = { first: 1, last: 2, step: 1 };
export const ALL_BUT_LAST: KeyPositions = { first: 1, last: -2, step: 1 };
export const EVERY_ARGUMENT: KeyPositions = { first: 1, last: -1, step: 1 };
export const EVERY_OTHER_ARGUMENT: KeyPositions = { first: 1, last: -1, step: 2 };

/** Shared by the commands that administer a node. */
export const ADMIN_DEFAULTS = {
  scope: 'connection',
  flags: ['admin', 'noscript', 'loading', 'stale'],
  group: 'server',
} as const satisfies Partial<Command>;

/**
 * A command as data: its description for `COMMAND`, the rules that are checked before it runs, and its handler. `scope`
 * determines where the handler runs and which context it gets.
 *
 * The replicas of a strong keyspace can run, in a transaction or script, any command that needs neither the connection
 * nor other keyspaces. In such a keyspace they always run the commands on keys and scripts.
 */
export type Command =
  | ConnectionCommand<Server>
  | PlainCommand
  | KeyCommand
  | DatasetCommand
  | KeyspaceCommand
  | DatabasesCommand
  | AllKeyspacesCommand
  | PublisherCommand
  | IndexCommand
  | ScriptCommand;

export interface ConnectionCommand<Ports = unknown> extends Description {
  readonly scope: 'connection';
  /** For a container. The second argument selects one of them. */
  readonly subcommands?: readonly Command[];
  readonly run: (context: CommandContext<Ports>) => void;
  /** The handler in a script, if the command can run there. */
  runOnReplica?(context: DatabasesContext & PublisherContext): void;
}

/** A command that needs nothing but its arguments and the time. */
export interface PlainCommand extends Description {
  readonly scope: 'none';
  run(context: AnyContext): void;
}

/** A command on the keys in its arguments. Every keyspace supports it. */
export interface KeyCommand extends Description {
  readonly scope: 'keys';
  run(context: KeyCommandContext): void;
}

/**
 * A command that reads and writes a `Dataset` synchronously, as the replicas of a strong keyspace run it. Other keyspaces
 * support it only with `crdt`: one replica then runs it on a dataset of its local fields (`records/crdt`).
 */
export interface DatasetCommand extends Description {
  readonly scope: 'dataset';
  /** Only for blocking commands. */
  readonly blocking?: Blocking;
  run(context: DatasetContext): void;
}

/** A command on all keys of the keyspace. */
export interface KeyspaceCommand extends Description {
  readonly scope: 'keyspace';
  run(context: KeyspaceContext): void;
}

/** A command on two databases of a strong keyspace. */
export interface DatabasesCommand extends Description {
  readonly scope: 'databases';
  run(context: DatabasesContext): void;
}

/** A command on all keyspaces. They share no log, so in a transaction or script it applies to one of them. */
export interface AllKeyspacesCommand extends Description {
  readonly scope: 'all-keyspaces';
  run(context: CommandContext<KeyspacesPort & ClusterViewPort>): void;
  runOnReplica(context: DatabasesContext): void;
}

export interface PublisherCommand extends Description {
  readonly scope: 'channels';
  run(context: CommandContext<ClientsPort>): void;
  runOnReplica(context: PublisherContext): void;
}

/** A command on the search indexes of a strong keyspace. Outside of a transaction, the client's node coordinates it. */
export interface IndexCommand extends Description {
  readonly scope: 'indexes';
  run(context: IndexContext): void;
}

/** A command on the scripts, functions or change feeds of a strong keyspace. */
export interface ScriptCommand extends Description {
  readonly scope: 'scripts';
  /** Whether the command may modify keys or scripts, although Redis does not flag it `write`. */
  readonly mayWrite: boolean;
  run(context: ScriptContext): void;
  /** The handler outside of strong keyspaces. By default the reply is an error. */
  runWithoutScripts?(context: AnyContext): void;
}
