import { createHash } from 'node:crypto';
import { elements } from '../../compatibility/replies.ts';
import { CALL } from '../../compatibility/scripts.ts';
import { type Outcome, outcomeOf, STRONG } from '../outcome.ts';
import { type Args, isNull, type Reply, succeeded } from '../resp.ts';
import type { Rng } from '../rng.ts';
import { commandOf, keysOf } from './command-table.ts';

const LIBRARY = `#!lua name=black_box
local function run(keys, args) return redis.call(unpack(args)) end
redis.register_function('run', run)
redis.register_function{function_name = 'read', callback = run, flags = {'no-writes'}}`;

/** What a server needs before it can run all the scripts of a batch. */
export const LOAD_SCRIPTS: readonly Args[] = [
  ['SCRIPT', 'LOAD', CALL],
  ['FUNCTION', 'LOAD', 'REPLACE', LIBRARY],
];

const SHA = createHash('sha1').update(CALL).digest('hex');

/** Lua cannot unpack many more. */
const MAX_SCRIPT_ARGUMENTS = 5_000;

/** A command and Coterie's reply to it. */
export interface Result {
  readonly args: Args;
  /** The command itself, or a script that runs it. */
  readonly sent: Args;
  readonly reply: Reply;
  readonly outcome: Outcome;
}

/** Commands that a client sends in one write: as they are, in scripts, or as a transaction. */
export class Batch {
  readonly requests: readonly Args[];
  readonly #commands: readonly Args[];
  readonly #sent: readonly Args[];
  readonly #db: number;
  readonly #isTransaction: boolean;

  constructor(commands: readonly Args[], db: number, rng: Rng, hasScripts: boolean) {
    this.#commands = commands;
    this.#db = db;
    this.#sent = commands.map(args => (hasScripts && rng.chance(0.1) ? inScript(args, db, rng) : args));
    // In databases 0 to 2, `OBJECT FREQ` runs after its transaction.
    const keepsOrder = db === STRONG || !commands.some(args => commandOf(args).fullName === 'object|freq');
    this.#isTransaction = rng.chance(0.1) && keepsOrder;
    const keys = keysOf(commands[0]!);
    const watch = db === STRONG && keys.length > 0 && rng.chance(0.3) ? [['WATCH', ...keys]] : [];
    this.requests = this.#isTransaction ? [...watch, ['MULTI'], ...this.#sent, ['EXEC']] : this.#sent;
  }

  /** @param replies to `requests`. */
  results(replies: readonly Reply[]): Result[] {
    const own = this.#isTransaction ? this.#unfold(replies) : replies;
    return this.#commands.map((args, i) => {
      const [sent, reply] = [this.#sent[i]!, own?.[i]];
      const isAtomic = this.#db === STRONG || keysOf(args).length <= 1;
      // Another client may have flushed the scripts.
      const isRefused = own === undefined || isMissingScript(reply);
      return { args, sent, reply, outcome: isRefused ? 'refused' : outcomeOf(reply, this.#db, isAtomic) };
    });
  }

  /** The reply to each command of the transaction; undefined if it was discarded. */
  #unfold(replies: readonly Reply[]): readonly Reply[] | undefined {
    const exec = replies.at(-1);
    // WATCH of a missing key may notice other keys of its slot.
    if (exec !== undefined && isNull(exec) && this.requests[0]![0] === 'WATCH') return undefined;
    if (exec?.startsWith('-EXECABORT')) return undefined;
    return succeeded(exec) ? elements(exec) : this.#commands.map(() => exec);
  }
}

export function isMissingScript(reply: Reply): boolean {
  return reply !== undefined && /^-(?:NOSCRIPT|ERR Function not found)/.test(reply);
}

function inScript(args: Args, db: number, rng: Rng): Args {
  const command = commandOf(args);
  // Redis replays these with the random choices that Coterie made, or in another form.
  const isRewritten = /^(?:spop|xadd|xtrim|pfcount|delifeq)$/.test(command.name) || args.includes('IFEQ');
  if (isRewritten || args.length > MAX_SCRIPT_ARGUMENTS) return args;
  const readOnly = !command.isWrite && rng.chance(0.5);
  const calls = [
    ['EVAL', CALL],
    ['EVALSHA', SHA],
    ['FCALL', readOnly ? 'read' : 'run'],
  ] as const;
  const [name, script] = rng.pick(db === STRONG ? calls : calls.slice(0, 2));
  const keys = keysOf(args).slice(0, 1);
  return [readOnly ? `${name}_RO` : name, script, `${keys.length}`, ...keys, ...args];
}
