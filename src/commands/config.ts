import { KEYSPACE_EVENTS, parseEventSelection } from '../lib/event-selection.ts';
import { parseInteger } from './arguments.ts';
import { type Command, NO_KEYS } from './command.ts';
import { container } from './container.ts';
import type { CommandContext } from './context.ts';
import { echo, SYNTAX_ERROR } from './errors.ts';
import { isGlob, matchesGlob } from './glob.ts';
import type { Server } from './server.ts';

const OF_CONFIG = {
  flags: ['admin', 'noscript', 'loading', 'stale'],
  keys: NO_KEYS,
  categories: [],
  since: '2.0.0',
  group: 'server',
} as const;

const GET: Command = {
  ...OF_CONFIG,
  name: 'get',
  scope: 'connection',
  usage: 'parameter...',
  arity: -3,
  summary: 'Get the values of configuration parameters',
  complexity: 'O(N) when N is the number of configuration parameters provided',
  run: getSettings,
};

/**
 * Redis's limits for its compact encodings, with its defaults and the least values. Tools set them, and they have no effect
 * here.
 */
const ENCODING_LIMITS: ReadonlyMap<string, readonly [standard: number, least: number]> = new Map([
  ['hash-max-listpack-entries', [512, 0]],
  ['hash-max-ziplist-entries', [512, 0]],
  ['hash-max-listpack-value', [64, 0]],
  ['hash-max-ziplist-value', [64, 0]],
  ['list-max-listpack-size', [-2, -(2 ** 31)]],
  ['list-max-ziplist-size', [-2, -(2 ** 31)]],
  ['list-compress-depth', [0, 0]],
  ['set-max-intset-entries', [512, 0]],
  ['zset-max-listpack-entries', [128, 0]],
  ['zset-max-ziplist-entries', [128, 0]],
  ['zset-max-listpack-value', [64, 0]],
  ['zset-max-ziplist-value', [64, 0]],
]);

function settingsOf(server: Server): ReadonlyMap<string, string> {
  const limits = Array.from(ENCODING_LIMITS, ([name, [standard]]) => [name, String(standard)] as const);
  return new Map([...server.settings(), ...limits]);
}

/** Longer than any setting's name. A longer pattern could match only by repeating itself. */
const MAX_PATTERN_BYTES = 256;

/**
 * Returns each setting once. A setting asked for by its exact name is returned under the name as the client wrote it,
 * as in Redis.
 */
function getSettings({ args, reply, server }: CommandContext): void {
  const settings = settingsOf(server);
  const found = new Map<string, string>();
  const shown = new Map<string, string>();
  const take = (name: string, as: string) => {
    const value = settings.get(name);
    if (value === undefined || found.has(name)) return;
    found.set(name, value);
    shown.set(name, as);
  };
  for (const argument of args.slice(2)) {
    if (argument.length > MAX_PATTERN_BYTES) continue;
    const pattern = argument.toString('latin1');
    if (!isGlob(pattern)) take(pattern.toLowerCase(), pattern);
    else for (const name of settings.keys()) if (matchesGlob(name, pattern)) take(name, name);
  }
  reply.map(found.size);
  for (const [name, value] of found) {
    reply.bulkString(shown.get(name)!);
    reply.bulkString(value);
  }
}

const RESETSTAT: Command = {
  ...OF_CONFIG,
  name: 'resetstat',
  scope: 'connection',
  arity: 2,
  summary: 'Reset the stats returned by INFO',
  complexity: 'O(1)',
  run({ reply, server }) {
    server.resetStatistics();
    reply.ok();
  },
};

/** More entries would take tens of megabytes. */
const MAX_SLOW_COMMANDS = 10_000;

/** The settings that can change while a node runs, with their limits. They are as before after a restart. */
const CHANGEABLE: Readonly<Record<string, readonly [number, number, (server: Server, value: number) => void]>> = {
  'slowlog-log-slower-than': [
    -1,
    Number.MAX_SAFE_INTEGER,
    (server, micros) => {
      server.slowCommands.slowerThanMicros = micros;
    },
  ],
  'slowlog-max-len': [
    0,
    MAX_SLOW_COMMANDS,
    (server, length) => {
      server.slowCommands.maxLength = length;
    },
  ],
};

/** Tools set other settings, too, mostly to the value that they have. */
const SET: Command = {
  ...OF_CONFIG,
  name: 'set',
  scope: 'connection',
  usage: 'parameter value [parameter value ...]',
  arity: -4,
  tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
  summary: 'Set configuration parameters to the given values',
  complexity: 'O(N) when N is the number of configuration parameters provided',
  run: changeSettings,
};

/** Changes all of the settings, or none. */
function changeSettings({ args, reply, server, connection }: CommandContext): void {
  if (args.length % 2 === 1) return reply.error(SYNTAX_ERROR);
  const changes = new Map<string, () => void>();
  let events: string | undefined;
  for (let i = 2; i < args.length; i += 2) {
    const shown = echo(args[i]!);
    const name = shown.toLowerCase();
    const present = settingsOf(server).get(name);
    if (present === undefined)
      return reply.errorBytes(`ERR Unknown option or number of arguments for CONFIG SET - '${shown}'`);
    const change = changes.has(name) ? 'duplicate parameter' : changeOf(server, name, present, args[i + 1]!);
    if (typeof change === 'string')
      return reply.errorBytes(`ERR CONFIG SET failed (possibly related to argument '${shown}') - ${change}`);
    changes.set(name, change);
    if (name === KEYSPACE_EVENTS) events = parseEventSelection(args[i + 1]!.toString('latin1'));
  }
  for (const change of changes.values()) change();
  if (events === undefined) return reply.ok();
  const fill = server.deferReply(connection);
  server.selectKeyspaceEvents(events, () => fill(later => later.ok()));
}

/** Returns why not, if the setting cannot have the value. */
function changeOf(server: Server, name: string, present: string, text: Buffer): string | (() => void) {
  if (name === KEYSPACE_EVENTS) {
    const isValid = parseEventSelection(text.toString('latin1')) !== undefined;
    return isValid ? () => {} : "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
  }
  if (text.toString('latin1', 0, MAX_PATTERN_BYTES) === present) return () => {};
  const limit = ENCODING_LIMITS.get(name);
  const setting = limit === undefined ? CHANGEABLE[name] : ([limit[1], Number.MAX_SAFE_INTEGER, () => {}] as const);
  if (setting === undefined) return "can't set immutable config";
  const [least, most, change] = setting;
  const value = parseInteger(text);
  if (value === undefined) return "argument couldn't be parsed into an integer";
  if (value < least || value > most) return `argument must be between ${least} and ${most} inclusive`;
  return () => change(server, value);
}

export const CONFIG: Command = container(
  { name: 'config', summary: 'A container for server configuration commands', since: '2.0.0', group: 'server' },
  [GET, SET, RESETSTAT],
  [
    'GET <pattern>',
    '    Return parameters matching the glob-like <pattern> and their values.',
    'SET <directive> <value>',
    '    Set the configuration <directive> to <value>.',
    'RESETSTAT',
    '    Reset statistics reported by the INFO command.',
  ],
);
