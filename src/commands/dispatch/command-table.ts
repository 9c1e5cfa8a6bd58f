import { isFieldKey } from '../../lib/field-key.ts';
import { MAX_KEY_BYTES } from '../../protocol/redis/key-limits.ts';
import { PAST_DEADLINE } from '../../storage/operations/outcome.ts';
import { authorize } from '../acl/authorization.ts';
import { redirectionOf } from '../cluster/redirection.ts';
import type { Command } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import { RegisteredCommand } from '../core/registered-command.ts';
import type { Server } from '../ports/server.ts';
import { isOnSentinelPort, isRefusable, refusalError } from '../sentinel/admission.ts';
import { CommandNames } from '../syntax/command-names.ts';
import type { CommandCatalog } from '../syntax/description.ts';
import {
  KEY_TOO_LONG,
  LOADING,
  NO_AUTH,
  notBootstrapped,
  notForSubscribers,
  RESERVED_KEY,
  unknownCommand,
  unknownSubcommand,
  wrongArity,
} from '../syntax/errors.ts';
import { queueCommand, refuseExec } from '../transactions/multi-exec.ts';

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
   * Returns the command to run. Otherwise it writes an error, or queues the command in a transaction. Checks in Redis's
   * order (server.c, `processCommand`): existence, arity, authentication, permissions, loading, cluster state. Then
   * checks the key length, which Redis does not limit.
   *
   * @param isRenamed whether `rename-command` has taken this name away.
   */
  resolve(context: CommandContext<Server>, isRenamed = false): RegisteredCommand | undefined {
    const { args, connection } = context;
    const { transaction } = connection;
    const command = isRenamed ? undefined : this.lookupCall(args);
    const error = isRenamed ? unknownCommand(args) : this.#errorOf(command, context);
    if (error !== undefined) {
      if (command?.fullName === 'exec') refuseExec(context, error);
      else {
        if (transaction !== undefined) transaction.isAborted = true;
        context.reply.errorBytes(error);
      }
      return undefined;
    }
    return transaction !== undefined && queueCommand(context, command!) ? undefined : command;
  }

  /** The command, if it passes those checks of `resolve` that depend on its arguments. */
  lookupValid(args: readonly Buffer[], context: CommandContext<Server>): RegisteredCommand | undefined {
    const command = this.lookupCall(args);
    if (!command?.acceptsArgumentCount(args.length) || errorInKeys(command, args) !== undefined) return undefined;
    if (context.server.clusterView.mayRedirect && redirectionOf(context, command, args) !== undefined) return undefined;
    const { user, db } = context.connection;
    const { permissions } = user.rules;
    return permissions.isUnrestricted || permissions.denialOf(command, args, db) === undefined ? command : undefined;
  }

  /** Returns the latin1 error that rejects the command, or undefined. A cut-off node also closes the connection. */
  #errorOf(command: RegisteredCommand | undefined, context: CommandContext<Server>): string | undefined {
    const { args, connection, server } = context;
    if (connection.isSentinel && !isOnSentinelPort(this.lookup(args[0]!))) return unknownCommand(args);
    if (command === undefined) return this.#names.find(args[0]!) ? unknownSubcommand(args) : unknownCommand(args);
    if (!command.acceptsArgumentCount(args.length)) return wrongArity(command.fullName);
    if (!connection.authenticated && !command.allowsUnauthenticated) return NO_AUTH;
    const denied = connection.user.rules.permissions.isUnrestricted ? undefined : authorize(context, command, args);
    if (denied !== undefined) return denied;
    const isSubscriber = connection.subscriptions?.isSubscribed === true && connection.protocol === 2;
    if (isSubscriber && !command.allowsSubscriber) return notForSubscribers(command.fullName);
    if (server.isLoading() && !command.has('loading') && connection.isLoader !== true) return LOADING;
    const redirection = server.clusterView.mayRedirect ? redirectionOf(context, command, args) : undefined;
    if (redirection !== undefined) return redirection;
    const refusal = connection.isSentinel ? server.sentinel.abstention : server.sentinel.refusal;
    if (refusal !== undefined && isRefusable(command)) {
      connection.closeAfterReply();
      return refusalError(refusal);
    }
    if (command.needsCluster && server.membership.cluster === undefined) return notBootstrapped(server.membership);
    const { deadlineMs } = connection.selected;
    if (deadlineMs !== undefined && command.isWrite && server.wallMs() > deadlineMs) return PAST_DEADLINE.error;
    return errorInKeys(command, args);
  }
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
