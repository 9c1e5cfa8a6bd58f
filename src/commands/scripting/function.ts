import { SINCE } from '../../protocol/redis/log-version.ts';
import type { Command, ScriptCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { AnyContext, LibraryPolicy, ListedLibraries } from '../core/context.ts';
import { isKeyword, keywordIn, truncatedText } from '../syntax/arguments.ts';
import { echo, wrongSubcommandCall } from '../syntax/errors.ts';
import { EVALUATION, READ_ONLY, SCRIPT_DEFAULTS } from './eval.ts';
import { killCommand } from './kill.ts';

/** Redis echoes the whole option, which may be misplaced code. */
const MAX_ECHOED_OPTION = 1_024;

const FUNCTION_DEFAULTS = { ...SCRIPT_DEFAULTS, logVersion: SINCE.functions } as const;

const FCALL: ScriptCommand = {
  ...EVALUATION,
  ...FUNCTION_DEFAULTS,
  name: 'fcall',
  usage: 'function numkeys [key...] [arg...]',
  keyNotes: 'The code may read and write any of its keys',
  summary: 'Call a library function atomically in a strong keyspace',
  run: ({ args, functions }) => functions.call(args, false),
};

const FCALL_RO: ScriptCommand = {
  ...FCALL,
  ...READ_ONLY,
  name: 'fcall_ro',
  keyNotes: 'The code may read any of its keys',
  summary: 'Like FCALL, for a function with the flag no-writes',
  run: ({ args, functions }) => functions.call(args, true),
};

const LOAD: ScriptCommand = {
  ...FUNCTION_DEFAULTS,
  name: 'load',
  mayWrite: true,
  usage: '[REPLACE] function-code',
  flags: ['write', 'denyoom', 'noscript'],
  summary: 'Store a library, and register its functions',
  run({ args, reply, functions }) {
    const options = args.slice(2, -1);
    const unknown = options.find(option => !isKeyword(option, 'replace'));
    if (unknown === undefined) functions.load(args.at(-1)!, options.length > 0);
    else reply.errorBytes(`ERR Unknown option given: ${echo(unknown, MAX_ECHOED_OPTION)}`);
  },
};

const DELETE: ScriptCommand = {
  ...FUNCTION_DEFAULTS,
  name: 'delete',
  mayWrite: true,
  usage: 'library-name',
  flags: ['write', 'noscript'],
  summary: 'Remove one library with its functions',
  run: ({ args, functions }) => functions.delete(truncatedText(args[2]!)),
};

const FLUSH: ScriptCommand = {
  ...FUNCTION_DEFAULTS,
  name: 'flush',
  mayWrite: true,
  usage: '[ASYNC|SYNC]',
  flags: ['write', 'noscript'],
  summary: 'Remove every library',
  run: context => flush(context, () => context.functions.flush()),
  runWithoutScripts: context => flush(context, () => context.reply.ok()),
};

function flush({ args, reply }: AnyContext, run: () => void): void {
  const isValid = args.length === 2 || isKeyword(args[2]!, 'sync') || isKeyword(args[2]!, 'async');
  if (args.length > 3) reply.errorBytes(wrongSubcommandCall(args));
  else if (isValid) run();
  else reply.error('ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
}

const LIST: ScriptCommand = {
  ...FUNCTION_DEFAULTS,
  name: 'list',
  mayWrite: false,
  usage: '[LIBRARYNAME library-name-pattern] [WITHCODE]',
  flags: ['noscript'],
  summary: 'Describe the libraries and their functions',
  run: context => list(context, listed => context.functions.list(listed)),
  runWithoutScripts: context => list(context, () => context.reply.array(0)),
};

function list({ args, reply }: AnyContext, run: (listed: ListedLibraries) => void): void {
  const listed = listedBy(args.slice(2));
  if (typeof listed === 'string') reply.errorBytes(listed);
  else run(listed);
}

/** Parses the options of `FUNCTION LIST`, each allowed once. @returns them, or an error in latin1. */
function listedBy(options: readonly Buffer[]): ListedLibraries | string {
  let withCode = false;
  let pattern: string | undefined;
  for (let i = 0; i < options.length; i++) {
    if (!withCode && isKeyword(options[i]!, 'withcode')) withCode = true;
    else if (pattern === undefined && isKeyword(options[i]!, 'libraryname')) {
      if (++i === options.length) return 'ERR library name argument was not given';
      pattern = truncatedText(options[i]!);
    } else return `ERR Unknown argument ${echo(options[i]!, MAX_ECHOED_OPTION)}`;
  }
  return { pattern, withCode };
}

const STATS: ScriptCommand = {
  ...FUNCTION_DEFAULTS,
  name: 'stats',
  mayWrite: false,
  flags: ['noscript', 'allow_busy'],
  summary: 'Show the running function, and count the libraries and functions',
  run: ({ functions }) => functions.stats(),
};

const DUMP: ScriptCommand = {
  ...FUNCTION_DEFAULTS,
  name: 'dump',
  mayWrite: false,
  flags: ['noscript'],
  summary: 'Serialize all libraries for FUNCTION RESTORE',
  run: ({ functions }) => functions.dump(),
};

const POLICIES: readonly LibraryPolicy[] = ['flush', 'replace', 'append'];

const RESTORE: ScriptCommand = {
  ...FUNCTION_DEFAULTS,
  name: 'restore',
  mayWrite: true,
  usage: 'serialized-value [FLUSH|APPEND|REPLACE]',
  flags: ['write', 'denyoom', 'noscript'],
  summary: 'Load libraries from the output of FUNCTION DUMP',
  run({ args, reply, functions }) {
    const [, , payload, given] = args;
    const policy = given === undefined ? 'append' : keywordIn(given, POLICIES);
    if (args.length > 4) reply.errorBytes(wrongSubcommandCall(args));
    else if (policy !== undefined) functions.restore(payload!, policy);
    else reply.error('ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.');
  },
};

const FUNCTION = container({ name: 'function', group: 'scripting', summary: 'Manage libraries of Lua functions' }, [
  LOAD,
  DELETE,
  FLUSH,
  LIST,
  STATS,
  DUMP,
  RESTORE,
  killCommand('function'),
]);

export const FUNCTION_COMMANDS: readonly Command[] = [FCALL, FCALL_RO, FUNCTION];
