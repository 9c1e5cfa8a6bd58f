import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { ADMIN_DEFAULTS, type Command, type ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import { MAX_RULE_BYTES, TOO_MANY_RULES, UserRules } from '../permissions/user-rules.ts';
import { DEFAULT_USER, type Users, usernameError } from '../permissions/users.ts';
import type { ClientsPort } from '../ports/clients.ts';
import { parseName } from '../syntax/arguments.ts';

const CHANGE_DEFAULTS = { ...ADMIN_DEFAULTS, isBarrier: true } as const;

/** Replies once all nodes have applied the change. */
function replyWhenDone(
  { connection, server }: CommandContext<ClientsPort>,
  change: (users: Users, done: (error?: string) => void) => void,
  write = (reply: ReplyWriter): void => reply.ok(),
): void {
  const fill = server.deferReply(connection);
  change(server.users, error => fill(reply => (error === undefined ? write(reply) : reply.errorBytes(error))));
}

const SETUSER: ConnectionCommand<ClientsPort> = {
  ...CHANGE_DEFAULTS,
  name: 'setuser',
  usage: 'username [rule...]',
  summary: 'Create or change a user on all nodes',
  run(context) {
    const { args, reply, server } = context;
    const name = parseName(args[2]!);
    const isLong = args.reduce((bytes, { length }) => bytes + 1 + length, 0) > 2 * MAX_RULE_BYTES;
    const problem = usernameError(name) ?? (isLong ? TOO_MANY_RULES : undefined);
    if (problem !== undefined) return reply.error(`ERR ${problem}`);
    const tokens = args.slice(3).map(arg => arg.toString('latin1'));
    const rules = (server.users.get(name)?.rules ?? UserRules.read('', server.users.table)).with(tokens);
    if (rules instanceof UserRules)
      replyWhenDone(context, (users, done) => users.change(new Map([[name, rules]]), done));
    else if (rules.rule === undefined) reply.errorBytes(`ERR ${rules.reason}`);
    else reply.errorBytes(`ERR Error in ACL SETUSER modifier '${rules.rule}': ${rules.reason}`);
  },
};

const DELUSER: ConnectionCommand<ClientsPort> = {
  ...CHANGE_DEFAULTS,
  name: 'deluser',
  usage: 'username...',
  summary: 'Delete users on all nodes, and disconnect their clients',
  run(context) {
    const { args, reply, server } = context;
    const names = args.slice(2).map(parseName);
    if (names.includes(DEFAULT_USER)) return reply.error("ERR The 'default' user cannot be removed");
    const deleted = new Map(names.filter(name => server.users.get(name)).map(name => [name, undefined]));
    replyWhenDone(
      context,
      (users, done) => users.change(deleted, done),
      later => later.integer(deleted.size),
    );
  },
};

const LOAD: ConnectionCommand<ClientsPort> = {
  ...CHANGE_DEFAULTS,
  name: 'load',
  summary: 'Reload the aclfile on all nodes, discarding changes by SETUSER and DELUSER',
  run: context => replyWhenDone(context, (users, done) => users.load(done)),
};

const SAVE: ConnectionCommand<ClientsPort> = {
  ...CHANGE_DEFAULTS,
  name: 'save',
  summary: 'Write the users to the aclfile on all nodes',
  run: context => replyWhenDone(context, (users, done) => users.save(done)),
};

export const USER_CHANGES: readonly Command[] = [SETUSER, DELUSER, LOAD, SAVE];
