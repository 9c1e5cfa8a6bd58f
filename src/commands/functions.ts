import { isWord } from './arguments.ts';
import type { Command, ConnectionCommand, ScriptCommand } from './command.ts';
import { container } from './container.ts';
import type { AnyContext, LibraryPolicy, ListedLibraries } from './context.ts';
import { echo, wrongSubcommandCall } from './errors.ts';
import { EVALUATION, KILL_SCRIPT, OF_SCRIPTS, READ_ONLY } from './scripts.ts';

/** Redis shows the whole option, which may be code in the wrong place. */
const MAX_ECHOED_OPTION = 1_024;

const OF_FUNCTIONS = { ...OF_SCRIPTS, logVersion: 2 } as const;

const FCALL: ScriptCommand = {
  ...EVALUATION,
  ...OF_FUNCTIONS,
  name: 'fcall',
  usage: 'function numkeys [key...] [arg...]',
  keyNotes: 'We cannot tell how the keys will be used so we assume the worst, RW and UPDATE',
  summary: 'Invoke a function',
  run: ({ args, functions }) => functions.call(args, false),
};

const FCALL_RO: ScriptCommand = {
  ...FCALL,
  ...READ_ONLY,
  name: 'fcall_ro',
  keyNotes: 'We cannot tell how the keys will be used so we assume the worst, RO and ACCESS',
  summary: 'Invoke a read-only function',
  run: ({ args, functions }) => functions.call(args, true),
};

const LOAD: ScriptCommand = {
  ...OF_FUNCTIONS,
  name: 'load',
  mayWrite: true,
  usage: '[REPLACE] function-code',
  arity: -3,
  flags: ['write', 'denyoom', 'noscript'],
  summary: 'Create a function with the given arguments (name, code, description)',
  run({ args, reply, functions }) {
    const options = args.slice(2, -1);
    const unknown = options.find(option => !isWord(option, 'replace'));
    if (unknown === undefined) functions.load(args.at(-1)!, options.length > 0);
    else reply.errorBytes(`ERR Unknown option given: ${echo(unknown, MAX_ECHOED_OPTION)}`);
  },
};

const DELETE: ScriptCommand = {
  ...OF_FUNCTIONS,
  name: 'delete',
  mayWrite: true,
  usage: 'library-name',
  arity: 3,
  flags: ['write', 'noscript'],
  summary: 'Delete a function by name',
  run: ({ args, functions }) => functions.delete(args[2]!.toString('latin1')),
};

const FLUSH: ScriptCommand = {
  ...OF_FUNCTIONS,
  name: 'flush',
  mayWrite: true,
  usage: '[ASYNC|SYNC]',
  arity: -2,
  flags: ['write', 'noscript'],
  summary: 'Deleting all functions',
  run: context => flush(context, () => context.functions.flush()),
  runWithoutScripts: context => flush(context, () => context.reply.ok()),
};

function flush({ args, reply }: AnyContext, run: () => void): void {
  const isValid = args.length === 2 || isWord(args[2]!, 'sync') || isWord(args[2]!, 'async');
  if (args.length > 3) reply.errorBytes(wrongSubcommandCall(args));
  else if (isValid) run();
  else reply.error('ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
}

const LIST: ScriptCommand = {
  ...OF_FUNCTIONS,
  name: 'list',
  mayWrite: false,
  usage: '[LIBRARYNAME library-name-pattern] [WITHCODE]',
  arity: -2,
  flags: ['noscript'],
  summary: 'List information about all the functions',
  run: context => list(context, listed => context.functions.list(listed)),
  runWithoutScripts: context => list(context, () => context.reply.array(0)),
};

function list({ args, reply }: AnyContext, run: (listed: ListedLibraries) => void): void {
  const listed = listedBy(args.slice(2));
  if (typeof listed === 'string') reply.errorBytes(listed);
  else run(listed);
}

/** Each option may be given once. @returns an error as latin1 if they are wrong. */
function listedBy(options: readonly Buffer[]): ListedLibraries | string {
  let withCode = false;
  let pattern: string | undefined;
  for (let i = 0; i < options.length; i++) {
    if (!withCode && isWord(options[i]!, 'withcode')) withCode = true;
    else if (pattern === undefined && isWord(options[i]!, 'libraryname')) {
      pattern = options[++i]?.toString('latin1');
      if (pattern === undefined) return 'ERR library name argument was not given';
    } else return `ERR Unknown argument ${echo(options[i]!, MAX_ECHOED_OPTION)}`;
  }
  return { pattern, withCode };
}

const STATS: ScriptCommand = {
  ...OF_FUNCTIONS,
  name: 'stats',
  mayWrite: false,
  arity: 2,
  flags: ['noscript', 'allow_busy'],
  summary: 'Return information about the function currently running (name, description, duration)',
  run: ({ functions }) => functions.stats(),
};

const DUMP: ScriptCommand = {
  ...OF_FUNCTIONS,
  name: 'dump',
  mayWrite: false,
  arity: 2,
  flags: ['noscript'],
  summary: 'Dump all functions into a serialized binary payload',
  run: ({ functions }) => functions.dump(),
};

const POLICIES: readonly LibraryPolicy[] = ['flush', 'replace', 'append'];

const RESTORE: ScriptCommand = {
  ...OF_FUNCTIONS,
  name: 'restore',
  mayWrite: true,
  usage: 'serialized-value [FLUSH|APPEND|REPLACE]',
  arity: -3,
  flags: ['write', 'denyoom', 'noscript'],
  summary: 'Restore all the functions on the given payload',
  run({ args, reply, functions }) {
    const [, , payload, given] = args;
    const policy = given === undefined ? 'append' : POLICIES.find(each => isWord(given, each));
    if (args.length > 4) reply.errorBytes(wrongSubcommandCall(args));
    else if (policy !== undefined) functions.restore(payload!, policy);
    else reply.error('ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.');
  },
};

const KILL: ConnectionCommand = {
  ...KILL_SCRIPT,
  summary: 'Kill the function currently in execution.',
};

const FUNCTION = container(
  { name: 'function', group: 'scripting', summary: 'A container for function commands' },
  [LOAD, DELETE, FLUSH, LIST, STATS, DUMP, RESTORE, KILL],
  [
    'LOAD [REPLACE] <code>',
    '    Load a library of functions.',
    'DELETE <library>',
    '    Delete a library.',
    'FLUSH [ASYNC|SYNC]',
    '    Delete all libraries.',
    'LIST [LIBRARYNAME <pattern>] [WITHCODE]',
    '    Describe the libraries and their functions.',
    'STATS',
    '    Return the number of libraries and functions.',
    'DUMP',
    '    Return all libraries as one value.',
    'RESTORE <value> [FLUSH|APPEND|REPLACE]',
    '    Load the libraries that DUMP has returned.',
    'KILL',
    '    Return an error: no function runs between two commands.',
  ],
);

export const FUNCTION_COMMANDS: readonly Command[] = [FCALL, FCALL_RO, FUNCTION];
