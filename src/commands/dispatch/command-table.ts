import { isFieldKey } from '../../lib/field-key.ts';
import { MAX_KEY_BYTES } from '../../protocol/redis/key-limits.ts';
import { PAST_DEADLINE } from '../../storage/operations/outcome.ts';
import { authorize } from '../acl/authorization.ts';
import type { Command } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import { RegisteredCommand } from '../core/registered-command.ts';
import type { ClusterViewPort } from '../ports/cluster.ts';
import type { Server } from '../ports/server.ts';
import { CommandNames } from '../syntax/command-names.ts';
import type { CommandCatalog } from '../syntax/description.ts';
import {
  KEY_TOO_LONG,
  LOADING,
  NO_AUTH,
  notBootstrapped,
  notForSubscribers,
  READ_ONLY,
  RESERVED_KEY,
  unknownCommand,
  unknownSubcommand,
  wrongArity,
} from '../syntax/errors.ts';

/** The commands of `sentinel-port`: those of a Redis Sentinel, except for configuration and publishing. */
const SENTINEL_PORT_COMMANDS = new Set([
  'auth',
  'client',
  'command',
  'hello',
  'info',
  'ping',
  'psubscribe',
  'punsubscribe',
  'quit',
  'reset',
  'role',
  'sentinel',
  'subscribe',
  'unsubscribe',
]);

/** Handshakes and health checks use `HELLO` and `PING`. If these succeed, a client does not try another node. */
const ALSO_REFUSED = new Set(['hello', 'ping', 'multi', 'exec']);

/** All commands, and the checks that precede each of them. */
export class CommandTable implements CommandCatalog {
  readonly #names: CommandNames<RegisteredCommand>;

  constructor(commands: readonly Command[]) {
    let id = 0;
    this.#names = new CommandNames(commands.map(command => new RegisteredCommand(command, () => id++)));
  }

  /** In alphabetical order. A container is one entry, without its subcommands. */
  get all(): readonly RegisteredCommand[] {
    return this.#names.all;
  }

  /** Like `all`, with each container followed by its subcommands. */
  get withSubcommands(): readonly RegisteredCommand[] {
    return this.all.flatMap(command => [command, ...(command.subcommands?.all ?? [])]);
  }

  /** Finds a command or container by name, ignoring case. */
  lookup(name: Uint8Array): RegisteredCommand | undefined {
    return this.#names.find(name);
  }

  /** Finds the command that `args` invoke. For a container, that is the subcommand in the next argument. */
  lookupCall(args: readonly Uint8Array[]): RegisteredCommand | undefined {
    const command = this.#names.find(args[0]!);
    if (command?.subcommands === undefined || args.length === 1) return command;
    return command.subcommands.find(args[1]!);
  }

  /** Finds a command by its full name: `get`, `client`, `client|setname`. */
  lookupFullName(name: Buffer): RegisteredCommand | undefined {
    const bar = name.indexOf('|');
    if (bar < 0) return this.#names.find(name);
    return this.#names.find(name.subarray(0, bar))?.subcommands?.find(name.subarray(bar + 1));
  }

  /**
   * The latin1 error that rejects a call, or undefined. Checks in Redis's order (server.c, `processCommand`), and then
   * the keys, which Redis does not limit.
   *
   * @param command the result of `lookupCall`.
   * @param isServing whether a command on keys has just passed, which saves the checks of the node's state.
   */
  errorOf(
    command: RegisteredCommand | undefined,
    context: CommandContext<Server>,
    isServing = false,
  ): string | undefined {
    const { args, connection, server } = context;
    if (connection.isSentinel && !isOnSentinelPort(this.lookup(args[0]!))) return unknownCommand(args);
    if (command === undefined) return this.#names.find(args[0]!) ? unknownSubcommand(args) : unknownCommand(args);
    if (!command.acceptsArgumentCount(args.length)) return wrongArity(command.fullName);
    if (!connection.authenticated && !command.allowsUnauthenticated) return NO_AUTH;
    const denied = connection.user.rules.permissions.isUnrestricted ? undefined : authorize(context, command, args);
    if (denied !== undefined) return denied;
    const isSubscriber = connection.subscriptions?.isSubscribed === true && connection.protocol === 2;
    if (isSubscriber && !command.allowsSubscriber) return notForSubscribers(command.fullName);
    if (!isServing && server.isLoading() && !command.has('loading') && connection.isLoader !== true) return LOADING;
    const redirection = server.clusterView.mayRedirect ? redirectionOf(context, command, args) : undefined;
    if (redirection !== undefined) return redirection;
    const refusal = isServing ? undefined : refusalOf(command, context);
    if (refusal !== undefined) return refusal;
    const { deadlineMs } = connection.selected;
    if (deadlineMs !== undefined && command.isWrite && server.wallMs() > deadlineMs) return PAST_DEADLINE.error;
    return errorInKeys(command, args);
  }
}

/** The error of a node that is cut off, which also closes the connection, or of one that has no cluster yet. */
function refusalOf(command: RegisteredCommand, { connection, server }: CommandContext<Server>): string | undefined {
  const reason = connection.isSentinel ? server.sentinel.abstention : server.sentinel.refusal;
  if (reason !== undefined && isRefusable(command)) {
    connection.closeAfterReply();
    // `LOADING` is the one error code that all client libraries treat like a failed connection.
    return `LOADING ${reason}`;
  }
  return command.needsCluster && server.membership.cluster === undefined
    ? notBootstrapped(server.membership)
    : undefined;
}

export function errorInKeys(command: RegisteredCommand, args: readonly Buffer[]): string | undefined {
  const indexes = command.keyIndexes(args);
  for (let i = 0; i < indexes.length; i++) {
    const key = args[indexes[i]!]!;
    if (key.length > MAX_KEY_BYTES) return KEY_TOO_LONG;
    if (isFieldKey(key)) return RESERVED_KEY;
  }
  return undefined;
}

/** The error with which a Redis Cluster would turn the command away; undefined if this node runs it. */
function redirectionOf(
  { connection, server: { clusterView: view }, strong }: CommandContext<ClusterViewPort>,
  command: RegisteredCommand,
  args: readonly Buffer[],
): string | undefined {
  if (command.isOperational) return undefined;
  if (!command.hasKeys) return command.has('write') && view.endpointOf(connection)?.master ? READ_ONLY : undefined;
  const keys = command.keyIndexes(args).map(index => args[index]!);
  const error = view.redirect(connection, keys, command.isWrite);
  // A transaction ends where it has begun, even if its slot has moved meanwhile.
  const hasBegun = strong?.isWatching || (connection.transaction?.commands.length ?? 0) > 0;
  return hasBegun && error?.startsWith('MOVED') ? undefined : error;
}

/** @param command undefined if there is none; a container for its subcommands. */
function isOnSentinelPort(command: RegisteredCommand | undefined): boolean {
  return command !== undefined && SENTINEL_PORT_COMMANDS.has(command.name);
}

/** Whether a node that refuses clients rejects this command. Operators can still inspect and repair the node. */
function isRefusable(command: RegisteredCommand): boolean {
  if (command.isOperational) return false;
  return command.needsCluster || command.changesSubscriptions || ALSO_REFUSED.has(command.fullName);
}
