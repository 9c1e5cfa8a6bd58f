import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance, randomElement } from '../../lib/random.ts';
import type { Command } from '../checkers/linearizability.ts';
import { COMPARE_AND_DELETE, COUNT_AND_STORE } from '../checkers/redis-commands/scripts.ts';
import { RandomArguments } from '../strong/random-arguments.ts';
import type { RandomRequest } from '../strong/random-requests.ts';

type Generate = (pick: RandomArguments) => Command;

/** By `RandomArguments`, these are usually a string, a hash, a set, a sorted set and another string. */
export function keysOfSlot(slot: number): readonly string[] {
  return ['k0', 'k2', 'k3', 'k4', 'k5'].map(name => `${name}{${slot}}`);
}

const FIELDS = ['a', 'b'];

const WRITES: readonly Generate[] = [
  pick => ['SET', pick.keyOf('string'), pick.value()],
  pick => ['SET', pick.keyOf('string'), pick.value(), pick.one(['NX', 'XX'])],
  pick => ['SET', pick.keyOf('string'), pick.value(), 'GET'],
  pick => ['SET', pick.keyOf('string'), pick.number(0, 9), 'GET'],
  pick => ['GETDEL', pick.keyOf('string')],
  pick => ['INCR', pick.keyOf('string')],
  pick => ['DECRBY', pick.keyOf('string'), pick.number(1, 2)],
  pick => ['APPEND', pick.keyOf('string'), pick.value()],
  pick => ['DEL', ...pick.keysOf()],
  pick => ['MSET', ...pick.keysOf('string').flatMap(key => [key, pick.value()])],
  pick => ['EXPIRE', pick.key(), pick.one(['0', '100000', '100000'])],
  pick => ['PERSIST', pick.key()],
  pick => ['HINCRBY', pick.keyOf('hash'), pick.one(FIELDS), pick.number(1, 2)],
  pick => ['HSET', pick.keyOf('hash'), pick.one(FIELDS), pick.number(0, 9)],
  pick => ['HDEL', pick.keyOf('hash'), pick.one(FIELDS)],
  pick => [pick.one(['SADD', 'SREM']), pick.keyOf('set'), pick.one(FIELDS)],
  pick => ['ZADD', pick.keyOf('zset'), 'GT', pick.number(0, 9), pick.one(FIELDS)],
  pick => ['ZINCRBY', pick.keyOf('zset'), pick.number(-3, 1), pick.one(FIELDS)],
  pick => ['EVAL', COMPARE_AND_DELETE, '1', pick.keyOf('string'), pick.number(0, 9)],
  pick => ['EVAL', COUNT_AND_STORE, '2', pick.keyOf('string'), pick.keyOf('hash'), pick.one(FIELDS)],
];

/** The commands that together read a key, whatever its type. */
export function readsOf(key: string): readonly Command[] {
  return [...['GET', 'HGETALL', 'SMEMBERS'].map(name => [name, key]), ['ZRANGE', key, '0', '-1', 'WITHSCORES']];
}

const TRANSACTIONS = 0.2;
const PIPELINED = 0.15;

/** Generates a client's writes. Reads are not routed to the first owner, so only a transaction that writes has any. */
export class SlotWrites {
  readonly #random: Random;
  readonly #args: RandomArguments;

  /** @param prefix a value prefix that is unique to the client. */
  constructor(random: Random, prefix: string) {
    this.#random = random;
    this.#args = new RandomArguments(random, [], prefix, false);
  }

  /** One request, or a pipeline. @param keys of one slot. */
  next(keys: readonly string[]): readonly RandomRequest[] {
    this.#args.keys = keys;
    return Array.from({ length: randomChance(this.#random, PIPELINED) ? 3 : 1 }, () => this.#request());
  }

  #request(): RandomRequest {
    const write = (): Command => randomElement(this.#random, WRITES)!(this.#args);
    if (!randomChance(this.#random, TRANSACTIONS)) return { command: write(), queued: [] };
    const writes = Array.from({ length: 1 + randomBelow(this.#random, 3) }, write);
    return { command: ['EXEC'], queued: [...writes, ...readsOf(this.#args.key())] };
  }
}
