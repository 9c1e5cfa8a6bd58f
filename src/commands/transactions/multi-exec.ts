import { totalLength } from '../../lib/sum.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { ARGUMENT_BYTES, SMALL_REQUEST_BYTES } from '../../protocol/resp/request-cost.ts';
import { type Command, type ConnectionCommand, EVERY_ARGUMENT, type PlainCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import type { RegisteredCommand } from '../core/registered-command.ts';
import type { ClusterPort } from '../ports/cluster.ts';
import type { Transaction } from '../ports/connection.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import { CROSS_SLOT, needsStrong, notBootstrapped, WATCHED_ELSEWHERE } from '../syntax/errors.ts';

/*
 * In a strong keyspace a transaction is atomic: the replicas run its commands on keys as one request, and the client's
 * node then runs the rest. Elsewhere it is atomic on each of its slots (`node/sessions/multi-plan.ts`).
 */

/** What `MULTI` creates. In `connection.ts`, the type `RegisteredCommand` would make an import cycle. */
export interface QueuedTransaction extends Transaction {
  /** The entry of the command table for each of `commands`. */
  readonly resolved: RegisteredCommand[];
}

/** Redis's text. Client libraries then report the error of the first rejected command. */
const ABORTED = 'EXECABORT Transaction discarded because of previous errors.';

const NO_MEMORY =
  'OOM this node has no working memory left for the transaction: split it, or give the node more memory';

const QUEUED = Buffer.from('+QUEUED\r\n');

/** The array of a queued command, and the buffer of its copy. */
const COMMAND_BYTES = 250;

/** The first commands of a transaction are queued without copying: most transactions are short, and copies are slow. */
const UNCOPIED_COMMANDS = 100;

/** Commands that run immediately between MULTI and EXEC. */
const NOT_QUEUED: ReadonlySet<string> = new Set(['exec', 'discard', 'multi', 'watch', 'quit', 'reset']);

/** Commands that change how later ones run. In an atomic transaction the replicas would already have run those. */
export const AFFECTS_LATER: ReadonlySet<string> = new Set(['auth', 'hello', 'client|tracking', 'client|caching']);

const TRANSACTION_DEFAULTS = {
  scope: 'connection',
  flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
  group: 'transactions',
} as const;

const MULTI: ConnectionCommand<ClusterPort> = {
  ...TRANSACTION_DEFAULTS,
  name: 'multi',
  summary: 'Begin a transaction: queue commands until EXEC',
  run({ connection, strong, reply, server }) {
    if (connection.transaction !== undefined) return reply.error('ERR MULTI calls can not be nested');
    const isBootstrapped = server.membership.cluster !== undefined;
    // A client pipelines the whole transaction without waiting for this reply, so it must begin in any case.
    const transaction: QueuedTransaction = {
      commands: [],
      resolved: [],
      bytes: 0,
      isRead: true,
      mayGrow: false,
      isAborted: !isBootstrapped,
      isAtomic: strong !== undefined,
      hasNodeCommands: false,
      isOnIndexes: false,
      db: connection.db,
    };
    connection.transaction = transaction;
    if (isBootstrapped) reply.ok();
    else reply.error(notBootstrapped(server.membership));
  },
};

const EXEC: ConnectionCommand = {
  ...TRANSACTION_DEFAULTS,
  flags: ['noscript', 'loading', 'stale', 'skip_slowlog'],
  name: 'exec',
  summary: 'Run the commands that the transaction has queued',
  run(context) {
    const { connection, strong, reply } = context;
    const { transaction } = connection;
    if (transaction === undefined) return reply.error('ERR EXEC without MULTI');
    connection.transaction = undefined;
    if (transaction.isAborted) {
      context.unwatch();
      reply.error(ABORTED);
    } else if (strong === undefined) {
      if (context.unwatch()) reply.error(WATCHED_ELSEWHERE);
      else context.runQueued(transaction.commands);
    } else if (transaction.hasNodeCommands || transaction.db !== connection.db) context.runSplit(transaction);
    else strong.transact(transaction);
  },
};

const DISCARD: ConnectionCommand = {
  ...TRANSACTION_DEFAULTS,
  name: 'discard',
  summary: 'Discard a transaction without running its commands',
  run(context) {
    const { connection, reply } = context;
    if (connection.transaction === undefined) return reply.error('ERR DISCARD without MULTI');
    connection.transaction = undefined;
    context.unwatch();
    reply.ok();
  },
};

const WATCH: ConnectionCommand = {
  ...TRANSACTION_DEFAULTS,
  name: 'watch',
  usage: 'key...',
  keys: EVERY_ARGUMENT,
  keyFlags: ['RO'],
  summary: 'Make the next EXEC fail if any of the given keys changes first',
  run({ args, connection, strong, reply }) {
    if (connection.transaction !== undefined) reply.error('ERR WATCH inside MULTI is not allowed');
    else if (strong !== undefined) strong.watch(args.slice(1));
    else reply.error(needsStrong('WATCH'));
  },
};

const UNWATCH: PlainCommand = {
  ...TRANSACTION_DEFAULTS,
  name: 'unwatch',
  scope: 'none',
  logVersion: SINCE.genericCommands,
  summary: 'Stop watching all keys',
  run(context) {
    context.unwatch?.();
    context.reply.ok();
  },
};

export const TRANSACTION_COMMANDS: readonly Command[] = [MULTI, EXEC, DISCARD, WATCH, UNWATCH];

/** Rejects a command, which aborts the transaction that it is in. As in Redis, rejecting `EXEC` also ends that. */
export function rejectCommand(context: CommandContext, command: RegisteredCommand | undefined, error: string): void {
  const { transaction } = context.connection;
  if (transaction !== undefined) transaction.isAborted = true;
  if (!command?.isExec) return context.reply.errorBytes(error);
  context.connection.transaction = undefined;
  context.unwatch();
  context.reply.errorBytes(`EXECABORT Transaction discarded because of: ${error.slice(error.indexOf(' ') + 1)}`);
}

/** Queues a command for EXEC. @returns false if it must run immediately. */
export function queueCommand(
  context: CommandContext<ClusterPort & KeyspacesPort>,
  command: RegisteredCommand,
): boolean {
  if (NOT_QUEUED.has(command.fullName)) return false;
  const { args, connection, reply } = context;
  const transaction = connection.transaction as QueuedTransaction;
  let bytes = 0;
  for (let i = 0; i < args.length; i++) bytes += ARGUMENT_BYTES + args[i]!.length;
  transaction.bytes += bytes;
  const rejection = command.fullName === 'select' ? queueSelect(context) : rejectionOf(command, args, transaction);
  const error = rejection ?? reserveMemory(context, bytes);
  if (error !== undefined) {
    transaction.isAborted = true;
    transaction.commands.length = transaction.resolved.length = 0;
    reply.error(error);
    return true;
  }
  // Arguments are views, so each command may pin a separate buffer that other clients' requests have filled.
  const wastesMemory = transaction.commands.length >= UNCOPIED_COMMANDS && args.at(-1)!.buffer.byteLength > 2 * bytes;
  if (!transaction.isAborted) {
    transaction.commands.push(wastesMemory ? copyOf(args) : args);
    transaction.resolved.push(command);
  }
  transaction.isRead &&= !command.isWrite && !command.isPublication;
  transaction.mayGrow ||= command.mayGrow;
  transaction.hasNodeCommands ||= command.inTransaction === 'node';
  transaction.isOnIndexes ||= command.isOnIndexes;
  reply.copy(QUEUED);
  return true;
}

/** @param bytes the memory of the current command. @returns the error if the transaction cannot hold it. */
function reserveMemory(context: CommandContext<ClusterPort & KeyspacesPort>, bytes: number): string | undefined {
  const { args, connection, server } = context;
  const transaction = connection.transaction!;
  // The loader writes even the largest value in a transaction, which a client could write without one.
  if (connection.isLoader) return undefined;
  if (transaction.bytes > server.maxReplyBytes)
    return `ERR the commands of a transaction have at most ${server.maxReplyBytes} bytes`;
  if (transaction.isAborted || transaction.bytes < SMALL_REQUEST_BYTES) return undefined;
  const heapBytes = ARGUMENT_BYTES * args.length;
  return context.holdForTransaction?.(COMMAND_BYTES + heapBytes, bytes - heapBytes) === false ? NO_MEMORY : undefined;
}

/** Copies the arguments into one dedicated buffer. */
function copyOf(args: readonly Buffer[]): readonly Buffer[] {
  const memory = Buffer.allocUnsafeSlow(totalLength(args));
  let end = 0;
  return args.map(argument => {
    end += argument.copy(memory, end);
    return memory.subarray(end - argument.length, end);
  });
}

function rejectionOf(
  command: RegisteredCommand,
  args: readonly Buffer[],
  { isAtomic }: Transaction,
): string | undefined {
  if (command.inTransaction !== 'node')
    return isAtomic ? undefined : (command.needsStrongError ?? (command.isCrossSlot(args) ? CROSS_SLOT : undefined));
  const refusal = `ERR ${command.fullName.replace('|', ' ').toUpperCase()} cannot run in a transaction`;
  if (command.changesSubscriptions) return refusal;
  if (!isAtomic) return undefined;
  if (command.has('no_multi')) return 'ERR Command not allowed inside a transaction';
  return AFFECTS_LATER.has(command.fullName) ? `${refusal}: send it before MULTI` : undefined;
}

/** Follows the transaction's database. @returns an error if the `SELECT` would enter or leave a strong keyspace. */
function queueSelect({ args, connection, server }: CommandContext<KeyspacesPort>): string | undefined {
  const transaction = connection.transaction!;
  const db = parseInteger(args[1]!) ?? -1;
  const keyspace = keyspaceWith(server.keyspaces(), db);
  // As in Redis, an invalid number is reported when the command runs.
  if (keyspace === undefined || (keyspace.policy !== 'strong' && !transaction.isAtomic)) return undefined;
  if (keyspaceWith([keyspace], connection.db) === undefined)
    return `ERR SELECT ${db} cannot run in a transaction: it would not be atomic. Send it before MULTI`;
  transaction.db = db;
  return undefined;
}
