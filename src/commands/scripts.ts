import { isWord } from './arguments.ts';
import type { Command, ConnectionCommand, ScriptCommand } from './command.ts';
import { container } from './container.ts';

export const OF_SCRIPTS = { scope: 'scripts', group: 'scripting' } as const;

/** What `EVAL` and `FCALL` have in common. */
export const EVALUATION = {
  ...OF_SCRIPTS,
  mayWrite: true,
  arity: -3,
  flags: ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'movablekeys'],
  keyCountAt: 2,
  keyFlags: ['RW', 'access', 'update'],
  summary: 'Execute a Lua script server side',
} as const satisfies Partial<ScriptCommand>;

const EVAL: ScriptCommand = {
  ...EVALUATION,
  name: 'eval',
  usage: 'script numkeys [key...] [arg...]',
  keyNotes: 'We cannot tell how the keys will be used so we assume the worst, RW and UPDATE',
  run: ({ args, scripts }) => scripts.evaluate(args, { isReadOnly: false, isByHash: false }),
};

const EVALSHA: ScriptCommand = {
  ...EVALUATION,
  name: 'evalsha',
  usage: 'sha1 numkeys [key...] [arg...]',
  run: ({ args, scripts }) => scripts.evaluate(args, { isReadOnly: false, isByHash: true }),
};

export const READ_ONLY = {
  flags: ['readonly', ...EVALUATION.flags],
  keyFlags: ['RO', 'access'],
  mayWrite: false,
  summary: 'Execute a read-only Lua script server side',
} as const satisfies Partial<ScriptCommand>;

const EVAL_RO: ScriptCommand = {
  ...EVAL,
  ...READ_ONLY,
  name: 'eval_ro',
  keyNotes: 'We cannot tell how the keys will be used so we assume the worst, RO and ACCESS',
  run: ({ args, scripts }) => scripts.evaluate(args, { isReadOnly: true, isByHash: false }),
};

const EVALSHA_RO: ScriptCommand = {
  ...EVALSHA,
  ...READ_ONLY,
  name: 'evalsha_ro',
  run: ({ args, scripts }) => scripts.evaluate(args, { isReadOnly: true, isByHash: true }),
};

const LOAD: ScriptCommand = {
  ...OF_SCRIPTS,
  name: 'load',
  mayWrite: true,
  usage: 'script',
  arity: 3,
  flags: ['noscript', 'stale'],
  summary: 'Load the specified Lua script into the script cache.',
  run: ({ args, scripts }) => scripts.load(args[2]!),
};

const EXISTS: ScriptCommand = {
  ...OF_SCRIPTS,
  name: 'exists',
  mayWrite: false,
  usage: 'sha1...',
  arity: -3,
  flags: ['noscript'],
  summary: 'Check existence of scripts in the script cache.',
  run: ({ args, scripts }) => scripts.exists(args.slice(2)),
};

const FLUSH: ScriptCommand = {
  ...OF_SCRIPTS,
  name: 'flush',
  mayWrite: true,
  usage: '[ASYNC|SYNC]',
  arity: -2,
  flags: ['noscript'],
  summary: 'Remove all the scripts from the script cache.',
  run({ args, reply, scripts }) {
    const isValid = args.length === 2 || (args.length === 3 && (isWord(args[2]!, 'sync') || isWord(args[2]!, 'async')));
    if (isValid) scripts.flush();
    else reply.error('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
  },
};

/** A script ends, one way or the other, before its node reads the next command. So there is never one to be killed. */
export const KILL_SCRIPT: ConnectionCommand = {
  ...OF_SCRIPTS,
  name: 'kill',
  scope: 'connection',
  arity: 2,
  flags: ['noscript', 'allow_busy'],
  summary: 'Kill the script currently in execution.',
  run: ({ reply }) => reply.error('NOTBUSY No scripts in execution right now.'),
};

const SCRIPT_HELP = [
  'EXISTS <sha1> [<sha1> ...]',
  '    Return information about the existence of the scripts in the script cache.',
  'FLUSH [ASYNC|SYNC]',
  '    Flush the Lua scripts cache.',
  'KILL',
  '    Kill the currently executing Lua script.',
  'LOAD <script>',
  '    Load a script into the scripts cache without executing it.',
];

const SCRIPT = container(
  { name: 'script', group: 'scripting', summary: 'A container for Lua scripts management commands' },
  [LOAD, EXISTS, FLUSH, KILL_SCRIPT],
  SCRIPT_HELP,
);

export const SCRIPT_COMMANDS: readonly Command[] = [EVAL, EVALSHA, EVAL_RO, EVALSHA_RO, SCRIPT];
