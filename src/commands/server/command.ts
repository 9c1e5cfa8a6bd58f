import type { ConnectionCommand } from '../core/command.ts';
import { helpCommand, helpLines } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import type { RegisteredCommand } from '../core/registered-command.ts';
import type { CommandTable } from '../dispatch/command-table.ts';
import { MODULE_TYPES } from '../module-types.ts';
import type { ClusterViewPort } from '../ports/cluster.ts';
import type { ServerBase } from '../ports/server.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { categoriesOf, commandDocs, commandInfo, listedNameOf, setOfNames } from '../syntax/command-details.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { matchesGlob } from '../syntax/glob.ts';
import { writeData } from '../syntax/reply-map.ts';

/** Shared by the subcommands of COMMAND. */
const COMMAND_DEFAULTS = {
  scope: 'connection',
  flags: ['loading', 'stale'],
  categories: ['connection'],
  group: 'server',
} as const;

/** Several times the number of commands. A name may be repeated, and its description is far longer. */
const MAX_NAMES = 4_096;
const TOO_MANY_NAMES = `ERR one call describes at most ${MAX_NAMES} commands`;

/** `COMMAND` and its subcommands. They describe the table that contains them, so they resolve it lazily. */
export function commandCommand(table: () => CommandTable): ConnectionCommand<ClusterViewPort> {
  const others = subcommands(table);
  return {
    ...COMMAND_DEFAULTS,
    name: 'command',
    arity: -1,
    summary: 'Describe the arity, flags and keys of every command',
    subcommands: [...others, { ...helpCommand('command', 'server', helpLines(others)), ...COMMAND_DEFAULTS }],
    run: context => replyInfo(context, table()),
  };
}

function subcommands(table: () => CommandTable): ConnectionCommand<ClusterViewPort>[] {
  return [
    {
      ...COMMAND_DEFAULTS,
      name: 'count',
      summary: 'Count the commands that this node supports',
      run: ({ reply, server }) => reply.integer(enabled(table().all, server).length),
    },
    {
      ...COMMAND_DEFAULTS,
      name: 'info',
      usage: '[command-name...]',
      summary: 'Describe the arity, flags and keys of these commands, or of all',
      run: context => replyInfo(context, table()),
    },
    {
      ...COMMAND_DEFAULTS,
      name: 'docs',
      usage: '[command-name...]',
      summary: 'Show the summary and the arguments of these commands, or of all',
      run: context => replyDocs(context, table()),
    },
    {
      ...COMMAND_DEFAULTS,
      name: 'getkeys',
      usage: 'command [arg...]',
      formerly: { arity: -4 },
      summary: 'Extract the keys of a command call',
      run: context => replyKeys(context, table(), false),
    },
    {
      ...COMMAND_DEFAULTS,
      name: 'getkeysandflags',
      usage: 'command [arg...]',
      formerly: { arity: -4 },
      summary: 'Extract the keys of a command call, with their access flags',
      run: context => replyKeys(context, table(), true),
    },
    {
      ...COMMAND_DEFAULTS,
      name: 'list',
      usage: '[FILTERBY (MODULE module-name|ACLCAT category|PATTERN pattern)]',
      summary: 'List all command names, optionally filtered',
      run: context => replyList(context, table()),
    },
  ];
}

/** As in Redis, a renamed command is listed under its original name, so its new one stays secret. */
function enabled(commands: readonly RegisteredCommand[], { renames }: ServerBase): readonly RegisteredCommand[] {
  return commands.filter(({ fullName }) => !renames?.isDisabled(fullName.split('|')[0]!));
}

/** Finds a command or subcommand by its full name, which begins with the current name of the command. */
function find(table: CommandTable, name: Buffer, { renames }: ServerBase): RegisteredCommand | undefined {
  if (renames === undefined) return table.lookupFullName(name);
  const bar = name.includes('|') ? name.indexOf('|') : name.length;
  const parts = renames.translate([name.subarray(0, bar), name.subarray(bar)]);
  return parts && table.lookupFullName(Buffer.concat(parts));
}

/** `COMMAND INFO [name …]`: null for an unknown name. */
function replyInfo({ args, connection, reply, server }: CommandContext<ClusterViewPort>, table: CommandTable): void {
  if (args.length - 2 > MAX_NAMES) return reply.error(TOO_MANY_NAMES);
  const isClusterEndpoint = server.clusterView.endpointOf(connection) !== undefined;
  const commands = args.length <= 2 ? enabled(table.all, server) : args.slice(2).map(name => find(table, name, server));
  reply.array(commands.length);
  for (const command of commands)
    writeData(reply, command === undefined ? null : commandInfo(command, isClusterEndpoint));
}

/** `COMMAND DOCS [name …]`: unknown names are left out. */
function replyDocs({ args, reply, server }: CommandContext, table: CommandTable): void {
  if (args.length - 2 > MAX_NAMES) return reply.error(TOO_MANY_NAMES);
  const commands =
    args.length === 2 ? enabled(table.all, server) : args.slice(2).flatMap(name => find(table, name, server) ?? []);
  reply.map(commands.length);
  for (const command of commands) {
    reply.bulkString(listedNameOf(command));
    writeData(reply, commandDocs(command));
  }
}

/** `COMMAND GETKEYS command argument …`. */
function replyKeys({ args, reply, server }: CommandContext, table: CommandTable, withFlags: boolean): void {
  const call = server.renames === undefined ? args.slice(2) : server.renames.translate(args.slice(2));
  const command = call && table.lookupCall(call);
  if (call === undefined || command === undefined) return reply.error('ERR Invalid command specified');
  if (!command.hasKeys) return reply.error('ERR The command has no key arguments');
  if (!command.acceptsArgumentCount(call.length))
    return reply.error('ERR Invalid number of arguments specified for command');
  const indexes = command.keyIndexes(call);
  if (indexes.length === 0 && !command.has('no_mandatory_keys'))
    return reply.error('ERR Invalid arguments specified for command');
  reply.array(indexes.length);
  for (const [i, index] of indexes.entries()) {
    if (withFlags) reply.array(2);
    reply.bulkRange(call[index]!, 0, call[index]!.length);
    if (withFlags) writeData(reply, setOfNames(command.keyFlags(call, i)));
  }
}

/** `COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]`. */
function replyList({ args, reply, server }: CommandContext, table: CommandTable): void {
  const wanted = args.length === 2 ? () => true : filterOf(args);
  if (wanted === undefined) return reply.error(SYNTAX_ERROR);
  const names = enabled(table.withSubcommands, server).filter(wanted).map(listedNameOf);
  writeData(reply, names);
}

function filterOf(args: readonly Buffer[]): ((command: RegisteredCommand) => boolean) | undefined {
  const [, , filterBy, kind, argument] = args;
  if (args.length !== 5 || !isKeyword(filterBy!, 'filterby')) return undefined;
  const text = argument!.toString('latin1', 0, MAX_FILTER_BYTES);
  if (isKeyword(kind!, 'module')) {
    const type = Object.values(MODULE_TYPES).find(({ module }) => module === text);
    return ({ fullName }) => type?.commands.some(({ name }) => name === fullName.split('|')[0]) === true;
  }
  if (isKeyword(kind!, 'aclcat')) return command => categoriesOf(command).includes(text.toLowerCase());
  if (isKeyword(kind!, 'pattern')) return command => matchesGlob(command.fullName, text);
  return undefined;
}

/** Longer than any pattern that could match a command's name. */
const MAX_FILTER_BYTES = 2048;
