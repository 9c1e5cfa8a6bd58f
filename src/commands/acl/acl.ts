import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { ADMIN_DEFAULTS, type Command, type ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import { writeLatin1, writeTexts } from '../core/replies.ts';
import { textOf } from '../permissions/denial.ts';
import type { Selector } from '../permissions/selector.ts';
import type { AclLogEntry } from '../permissions/users.ts';
import type { ClientsPort } from '../ports/clients.ts';
import { isKeyword, keywordIn, parseName } from '../syntax/arguments.ts';
import { CATEGORIES, categoriesOf, listedNameOf } from '../syntax/command-details.ts';
import { echo, NOT_AN_INTEGER, quote, wrongArity, wrongSubcommandCall } from '../syntax/errors.ts';
import { shownLineOf } from './acl-file.ts';
import { USER_CHANGES } from './setuser.ts';

const ANY_USER_DEFAULTS = { ...ADMIN_DEFAULTS, flags: ['noscript', 'loading', 'stale'] } as const;
const WHOAMI: ConnectionCommand = {
  ...ANY_USER_DEFAULTS,
  name: 'whoami',
  summary: 'Return the username of this connection',
  run: ({ connection, reply }) => writeLatin1(reply, connection.user.name),
};

const USERS: ConnectionCommand<ClientsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'users',
  summary: 'List all usernames',
  run: ({ reply, server }) =>
    writeTexts(
      reply,
      server.users.all().map(({ name }) => name),
    ),
};

const LIST: ConnectionCommand<ClientsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'list',
  summary: 'Show all users as lines of an aclfile',
  run: ({ reply, server }) => writeTexts(reply, server.users.all().map(shownLineOf)),
};

const GETUSER: ConnectionCommand<ClientsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'getuser',
  usage: 'username',
  summary: 'Show the password hashes and permissions of a user',
  run({ args, reply, server }) {
    const rules = server.users.get(parseName(args[2]!))?.rules;
    if (rules === undefined) return reply.nullBulk();
    const [root, ...others] = rules.permissions.selectors;
    const fields = fieldsOf(root);
    reply.map(3 + fields.length / 2);
    reply.bulkString('flags');
    reply.set(rules.flags.length);
    writeLatin1(reply, ...rules.flags, 'passwords');
    writeTexts(reply, rules.hashes);
    writeLatin1(reply, ...fields, 'selectors');
    reply.array(others.length);
    for (const each of others.map(fieldsOf)) {
      reply.map(each.length / 2);
      writeLatin1(reply, ...each);
    }
  },
};

/** Alternating names and values. Redis clients do not know `databases`, so it is omitted if all are allowed. */
function fieldsOf({ commands, keys, channels, databases }: Selector): readonly string[] {
  const fields = ['commands', commands.describe(), 'keys', keys.describe(), 'channels', channels.describe()];
  return databases === undefined ? fields : [...fields, 'databases', `${[...databases]}`];
}

const CAT: ConnectionCommand<ClientsPort> = {
  ...ANY_USER_DEFAULTS,
  name: 'cat',
  usage: '[categoryname]',
  summary: 'List the ACL categories, or the commands in one',
  run({ args, reply, server }) {
    if (args.length > 3) return reply.errorBytes(wrongSubcommandCall(args));
    if (args.length === 2) return writeTexts(reply, CATEGORIES);
    const category = keywordIn(args[2]!, CATEGORIES);
    if (category === undefined) return reply.errorBytes(`ERR Unknown category '${echo(args[2]!)}'`);
    const commands = server.users.table.withSubcommands.filter(each => categoriesOf(each).includes(category));
    writeTexts(reply, commands.map(listedNameOf));
  },
};

const MAX_PASSWORD_BITS = 4096;

const GENPASS: ConnectionCommand<ClientsPort> = {
  ...ANY_USER_DEFAULTS,
  name: 'genpass',
  usage: '[bits]',
  summary: 'Generate a random password, by default of 256 bits',
  run({ args, reply, server }) {
    if (args.length > 3) return reply.errorBytes(wrongSubcommandCall(args));
    const bits = args.length === 2 ? 256 : parseInteger(args[2]!);
    if (bits === undefined) reply.error(NOT_AN_INTEGER);
    else if (bits <= 0 || bits > MAX_PASSWORD_BITS) {
      reply.error(
        `ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${MAX_PASSWORD_BITS}`,
      );
    } else reply.bulkString(Array.from({ length: Math.ceil(bits / 4) }, () => server.random(16).toString(16)).join(''));
  },
};

const DRYRUN: ConnectionCommand<ClientsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'dryrun',
  usage: 'username command [arg...]',
  summary: 'Check whether a user may run a command in the selected database',
  run({ args, connection, reply, server: { users } }) {
    const user = users.get(parseName(args[2]!));
    const call = args.slice(3);
    const command = users.table.lookupCall(call);
    if (user === undefined) return reply.errorBytes(`ERR User '${quote(args[2]!)}' not found`);
    if (command === undefined) return reply.errorBytes(`ERR Command '${quote(call[0]!)}' not found`);
    if (!command.acceptsArgumentCount(call.length)) return reply.error(wrongArity(command.fullName));
    const denial = user.rules.permissions.denialOf(command, call, connection.db);
    if (denial === undefined) reply.ok();
    else writeLatin1(reply, textOf(denial, 'dryrun', user.name));
  },
};

const LOG: ConnectionCommand<ClientsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'log',
  usage: '[count|RESET]',
  summary: "Show or clear this node's log of denied commands and logins",
  run({ args, reply, server }) {
    const { log } = server.users;
    if (args.length > 3) return reply.errorBytes(wrongSubcommandCall(args));
    if (args.length === 3 && isKeyword(args[2]!, 'reset')) {
      log.clear();
      return reply.ok();
    }
    const count = args.length === 2 ? 10 : parseInteger(args[2]!);
    if (count === undefined) return reply.error(NOT_AN_INTEGER);
    const entries = log.entries.slice(0, Math.max(0, count));
    reply.array(entries.length);
    for (const entry of entries) writeEntry(reply, entry, server.monotonicMs());
  },
};

function writeEntry(reply: ReplyWriter, entry: AclLogEntry, nowMs: number): void {
  const { count, reason, context, object, username, atMs, clientInfo, id, createdWallMs, updatedWallMs } = entry;
  reply.map(10);
  reply.bulkString('count');
  reply.integer(count);
  writeLatin1(reply, 'reason', reason, 'context', context, 'object', object, 'username', username, 'age-seconds');
  reply.double(Math.round(nowMs - atMs) / 1000);
  writeLatin1(reply, 'client-info', clientInfo);
  const numbers = { 'entry-id': id, 'timestamp-created': createdWallMs, 'timestamp-last-updated': updatedWallMs };
  for (const [name, number] of Object.entries(numbers)) {
    reply.bulkString(name);
    reply.integer(number);
  }
}

export const ACL: Command = container({ name: 'acl', summary: 'Manage users and their permissions', group: 'server' }, [
  WHOAMI,
  USERS,
  LIST,
  GETUSER,
  CAT,
  GENPASS,
  DRYRUN,
  LOG,
  ...USER_CHANGES,
]);
