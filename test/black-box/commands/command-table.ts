import { createCommandTable } from '../../../src/commands/all-commands.ts';
import type { RegisteredCommand } from '../../../src/commands/core/registered-command.ts';
import { isOfRedis88 } from '../../compatibility/redis-7.2-usage.ts';
import { STRONG } from '../outcome.ts';
import type { Args } from '../resp.ts';
import { KINDS, type Kind } from './key-pool.ts';

/** The table behind the server's `COMMAND`. A new command is generated without being listed here. */
const ALL = createCommandTable().all.flatMap(command => command.subcommands?.all ?? [command]);
const BY_NAME = new Map(ALL.map(command => [command.fullName, command]));

/** Commands that a workload, a fault or a final check sends in their context. */
const SENT_IN_CONTEXT =
  /^(?:eval.*|fcall.*|multi|exec|discard|watch|select|hello|flushdb|flushall|[ps]?(?:un)?subscribe|coterie\|(?:backup|link|node|reshard|consistency))$/;

/** Commands that would stop the server or other clients, change what these may do, end the replies or move a leader. */
const DISRUPTIVE =
  /^(?:shutdown|(?:cluster\|)?failover|quit|reset|monitor|p?sync|replconf|wait|debug\|.*|sentinel\|.*|(?:ft\.)?config\|set|client\|(?:kill|pause|reply|unblock|tracking)|acl\|(?:setuser|deluser|load))$/;

/** Commands on data that the Redis 7.2 of the comparison lacks. They have tests of their own. */
const NOT_IN_REDIS_7_2 =
  /^(?:hp?(?:expire.*|ttl)|hpersist|h[gs]etex|hgetdel|(?:json|bf)\..*|coterie\|(?:deliffailed|setfeed))$/;

/** Commands that would move keys into databases that no check reads. */
const ACROSS_DATABASES = /^(?:move|swapdb)$/;

/** A random index would cover the keys of all workloads, and a random `FT.DROPINDEX DD` would then delete them. */
const CREATES_INDEXES = /^ft\.(?:create|_replay)$/;

const DRAWN = ALL.filter(({ definition }) => !isOfRedis88(definition)).filter(
  ({ fullName }) =>
    ![SENT_IN_CONTEXT, DISRUPTIVE, NOT_IN_REDIS_7_2, ACROSS_DATABASES, CREATES_INDEXES].some(names =>
      names.test(fullName),
    ),
);

function isOnData({ definition: { scope } }: RegisteredCommand): boolean {
  return scope === 'keys' || scope === 'dataset' || scope === 'keyspace';
}

/** Commands about the server, its scripts and its clients. Redis replies differently to them. */
export const SERVER_COMMANDS: readonly RegisteredCommand[] = DRAWN.filter(command => !isOnData(command));

/** The commands on data that a keyspace supports. */
export function dataCommands(db: number): readonly RegisteredCommand[] {
  const isSupported = ({ definition, inSlotTransaction }: RegisteredCommand) =>
    db === STRONG || definition.scope !== 'dataset' || inSlotTransaction !== 'never';
  return DRAWN.filter(command => isOnData(command) && isSupported(command));
}

export function commandOf([name, subcommand]: Args): RegisteredCommand {
  return BY_NAME.get(name!.toLowerCase()) ?? BY_NAME.get(`${name}|${subcommand}`.toLowerCase())!;
}

export function keysOf(args: Args): string[] {
  const command = commandOf(args);
  // Movable keys are found by counts and option names, which are short. The others need only the number of arguments.
  const words = command.has('movablekeys')
    ? args.map(arg => Buffer.from(arg.slice(0, 20), 'latin1'))
    : new Array<Buffer>(args.length);
  return command.keyIndexes(words).map(index => args[index]!);
}

const KINDS_OF_GROUP: Readonly<Record<string, readonly Kind[]>> = {
  string: ['string', 'string', 'counter'],
  bitmap: ['string'],
  hyperloglog: ['hyperloglog'],
  list: ['list'],
  hash: ['hash'],
  set: ['set'],
  'sorted-set': ['zset', 'zset', 'lex'],
  geo: ['geo'],
  stream: ['stream'],
};

/** The kinds of key on which a command takes effect. */
export function kindsFor({ name, definition }: RegisteredCommand): readonly Kind[] {
  // LCS takes quadratic time, so it gets short strings.
  if (/^(?:incr|decr|lcs)/.test(name)) return ['counter'];
  if (name.includes('lex')) return ['lex'];
  if (name.startsWith('sort')) return ['list', 'set', 'zset'];
  return KINDS_OF_GROUP[definition.group] ?? KINDS;
}

/** On arbitrary values, the commands for this kind have results that Redis leaves unspecified, or take too long. */
export function needsItsKind(kind: Kind): boolean {
  return ['lex', 'geo', 'hyperloglog', 'counter'].includes(kind);
}
