import type { Command, ScriptCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { killCommand } from './kill.ts';

export const SCRIPT_DEFAULTS = { scope: 'scripts', group: 'scripting' } as const;

/** Shared by `EVAL` and `FCALL`. */
export const EVALUATION = {
  ...SCRIPT_DEFAULTS,
  mayWrite: true,
  flags: ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'movablekeys'],
  keyCountAt: 2,
  keyFlags: ['RW', 'access', 'update'],
  summary: 'Run a Lua script atomically',
} as const satisfies Partial<ScriptCommand>;

const EVAL: ScriptCommand = {
  ...EVALUATION,
  name: 'eval',
  usage: 'script numkeys [key...] [arg...]',
  keyNotes: 'The code may read and write any of its keys',
  run: ({ args, scripts }) => scripts.evaluate(args, { isReadOnly: false, isByHash: false }),
};

const EVALSHA: ScriptCommand = {
  ...EVALUATION,
  name: 'evalsha',
  summary: 'Like EVAL, for a cached script with this SHA-1',
  usage: 'sha1 numkeys [key...] [arg...]',
  run: ({ args, scripts }) => scripts.evaluate(args, { isReadOnly: false, isByHash: true }),
};

export const READ_ONLY = {
  flags: ['readonly', ...EVALUATION.flags],
  keyFlags: ['RO', 'access'],
  mayWrite: false,
  summary: 'Run a read-only Lua script',
} as const satisfies Partial<ScriptCommand>;

const EVAL_RO: ScriptCommand = {
  ...EVAL,
  ...READ_ONLY,
  name: 'eval_ro',
  keyNotes: 'The code may read any of its keys',
  run: ({ args, scripts }) => scripts.evaluate(args, { isReadOnly: true, isByHash: false }),
};

const EVALSHA_RO: ScriptCommand = {
  ...EVALSHA,
  ...READ_ONLY,
  name: 'evalsha_ro',
  summary: 'Like EVAL_RO, for a cached script with this SHA-1',
  run: ({ args, scripts }) => scripts.evaluate(args, { isReadOnly: true, isByHash: true }),
};

const LOAD: ScriptCommand = {
  ...SCRIPT_DEFAULTS,
  name: 'load',
  mayWrite: true,
  usage: 'script',
  flags: ['noscript', 'stale'],
  summary: 'Cache a script for EVALSHA, and return its SHA-1',
  run: ({ args, scripts }) => scripts.load(args[2]!),
};

const EXISTS: ScriptCommand = {
  ...SCRIPT_DEFAULTS,
  name: 'exists',
  mayWrite: false,
  usage: 'sha1...',
  flags: ['noscript'],
  summary: 'Check for each SHA-1 whether its script is cached',
  run: ({ args, scripts }) => scripts.exists(args.slice(2)),
};

const FLUSH: ScriptCommand = {
  ...SCRIPT_DEFAULTS,
  name: 'flush',
  mayWrite: true,
  usage: '[ASYNC|SYNC]',
  flags: ['noscript'],
  summary: 'Empty the script cache',
  run({ args, reply, scripts }) {
    const isValid =
      args.length === 2 || (args.length === 3 && (isKeyword(args[2]!, 'sync') || isKeyword(args[2]!, 'async')));
    if (isValid) scripts.flush();
    else reply.error('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
  },
};

const SCRIPT = container({ name: 'script', group: 'scripting', summary: 'Manage stored Lua scripts' }, [
  LOAD,
  EXISTS,
  FLUSH,
  killCommand('script'),
]);

export const EVAL_COMMANDS: readonly Command[] = [EVAL, EVALSHA, EVAL_RO, EVALSHA_RO, SCRIPT];
