import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance, randomElement } from '../../lib/random.ts';
import type { Command, Reply } from '../checkers/linearizability.ts';
import { toReply } from './client-replies.ts';
import type { RandomRequest } from './random-requests.ts';

/*
 * To the checker, several databases are one whose keys are named `database/key`. A command on two databases names the
 * keys of both, and the client derives the real command, and a `SELECT` before it, from these names.
 */

const QUALIFIED = /^(\d+)\/(k\d+)$/;

/** The fraction of commands that are replaced by one on two databases. */
const ACROSS = 0.15;

/** Spreads requests that were generated for one database over several. */
export class SeveralDatabases {
  readonly #random: Random;
  readonly #dbs: readonly number[];
  readonly #keys: readonly string[];

  constructor(random: Random, dbs: readonly number[], keys: readonly string[]) {
    this.#random = random;
    this.#dbs = dbs;
    this.#keys = keys;
  }

  spread({ command, queued }: RandomRequest): RandomRequest {
    const spreadOne = (each: Command): Command =>
      each[0] !== 'WATCH' && randomChance(this.#random, ACROSS) ? this.#across() : this.#inOne(each);
    return { command: command[0] === 'EXEC' ? command : spreadOne(command), queued: queued.map(spreadOne) };
  }

  #inOne(command: Command): Command {
    const db = randomElement(this.#random, this.#dbs);
    return command.map(argument => (this.#keys.includes(argument) ? `${db}/${argument}` : argument));
  }

  #across(): Command {
    const from = randomElement(this.#random, this.#dbs);
    const to = randomElement(
      this.#random,
      this.#dbs.filter(db => db !== from),
    );
    const inBoth = (key: string): readonly string[] => [`${from}/${key}`, `${to}/${key}`];
    const pair = inBoth(randomElement(this.#random, this.#keys)!);
    const choice = randomBelow(this.#random, 20);
    if (choice === 0) return ['FLUSHALL', ...qualifiedKeys(this.#dbs, this.#keys)];
    if (choice < 5) return ['SWAPDB', ...this.#keys.flatMap(inBoth)];
    return choice < 10 ? ['COPY', ...pair, 'REPLACE'] : ['MOVE', ...pair];
  }
}

export function qualifiedKeys(dbs: readonly number[], keys: readonly string[]): readonly string[] {
  return dbs.flatMap(db => keys.map(key => `${db}/${key}`));
}

/** What a client sends for a command with qualified keys: a `SELECT`, then the command. */
export function withSelect(command: Command): readonly Command[] {
  const [first, second] = command.flatMap(argument => QUALIFIED.exec(argument)?.[1] ?? []);
  return [
    ['SELECT', first!],
    unqualified(
      command.map(argument => argument.replace(QUALIFIED, '$2')),
      first!,
      second,
    ),
  ];
}

function unqualified(command: Command, db: string, otherDb = db): Command {
  const [name, key] = command;
  if (name === 'FLUSHALL') return [name];
  if (name === 'SWAPDB') return [name, db, otherDb];
  if (name === 'MOVE') return [name, key!, otherDb];
  return name === 'COPY' ? [...command, 'DB', otherDb] : command;
}

/** Like `toReply`, for a request that was sent with `withSelect`. */
export function toQualifiedReply(reply: unknown, request: RandomRequest): Reply {
  const { command, queued } = request;
  if (command[0] !== 'EXEC' || !Array.isArray(reply)) return qualified(toReply(reply, request), command);
  // Every other reply is that of a SELECT.
  return queued.map((each, i) => toQualifiedReply(reply[2 * i + 1], { command: each, queued: [] }));
}

/** Qualifies the keys that a reply names. */
function qualified(reply: Reply, command: Command): Reply {
  if (Array.isArray(reply)) return reply.map(each => qualified(each, command));
  return command.find(argument => QUALIFIED.exec(argument)?.[2] === reply) ?? reply;
}
