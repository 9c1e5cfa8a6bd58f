import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance, randomElement } from '../../lib/random.ts';
import type { Command } from '../checkers/linearizability.ts';
import { COMPARE_AND_DELETE, POP_AND_STORE, SLOW_COMPARE_AND_DELETE } from '../checkers/redis-commands/scripts.ts';
import { RandomArguments } from './random-arguments.ts';

type Generate = (pick: RandomArguments) => readonly string[];

/** Each command's weight and argument generator. A second word in the name distinguishes variants. */
type Generators = Readonly<Record<string, readonly [weight: number, args: Generate]>>;

const oneString: Generate = pick => [pick.keyOf('string')];
const oneKey: Generate = pick => [pick.key()];
const twoKeys: Generate = pick => pick.similarKeys();
const values: Generate = pick => pick.keysOf('string').flatMap(key => [key, pick.value()]);
const fromSets: Generate = pick => [pick.keyOf('set'), pick.keyOf('set'), pick.keyOf('set')];
const move: Generate = pick => [pick.emptiedKeyOf('list'), pick.keyOf('list'), pick.end(), pick.end()];
const blockingPop: Generate = pick => [pick.emptiedKeyOf('list'), pick.emptiedKeyOf('list'), pick.seconds()];

const push: Generate = pick => {
  const key = pick.keyOf('list');
  return [key, ...pick.elements(key)];
};

const STRING_COMMANDS: Generators = {
  GET: [14, oneString],
  MGET: [5, pick => pick.keysOf('string')],
  SET: [6, pick => [pick.keyOf('string'), pick.value()]],
  'SET NX': [3, pick => [pick.keyOf('string'), pick.value(), 'NX']],
  'SET XX': [2, pick => [pick.keyOf('string'), pick.value(), 'XX']],
  'SET GET': [3, pick => [pick.keyOf('string'), pick.value(), 'GET']],
  INCR: [6, oneString],
  INCREX: [3, oneString],
  DECRBY: [3, pick => [pick.keyOf('string'), pick.number(1, 2)]],
  APPEND: [3, pick => [pick.keyOf('string'), pick.value()]],
  MSET: [3, values],
  MSETNX: [1, values],
  MSETEX: [
    1,
    pick => {
      const pairs = values(pick);
      return [`${pairs.length / 2}`, ...pairs, 'NX'];
    },
  ],
  DELEX: [1, pick => [pick.keyOf('string'), 'IFEQ', pick.number(0, 9)]],
  EVAL: [2, pick => [COMPARE_AND_DELETE, '1', pick.keyOf('string'), pick.number(0, 9)]],
  'EVAL slow': [1, pick => [SLOW_COMPARE_AND_DELETE, '1', pick.keyOf('string'), pick.number(0, 9)]],
  DEL: [5, pick => pick.keysOf()],
  RENAME: [2, twoKeys],
};

const OTHER_COMMANDS: Generators = {
  'EVAL move': [1, pick => [POP_AND_STORE, '2', pick.keyOf('list'), pick.keyOf('hash'), pick.name()]],
  COPY: [1, twoKeys],
  'COPY REPLACE': [1, pick => [...twoKeys(pick), 'REPLACE']],
  EXPIRE: [1, pick => [pick.key(), pick.one(['0', '100000'])]],
  PERSIST: [1, oneKey],
  LPUSH: [4, push],
  RPUSH: [4, push],
  LPOP: [3, pick => [pick.emptiedKeyOf('list')]],
  RPOP: [3, pick => [pick.keyOf('list')]],
  LRANGE: [5, pick => [pick.keyOf('list'), '0', '-1']],
  LTRIM: [1, pick => [pick.keyOf('list'), '1', pick.number(1, 5)]],
  LMOVE: [3, move],
  HSET: [
    5,
    pick => {
      const key = pick.keyOf('hash');
      return [key, ...pick.names(key).flatMap(field => [field, pick.value()])];
    },
  ],
  HGET: [2, pick => [pick.keyOf('hash'), pick.name()]],
  HGETALL: [3, pick => [pick.keyOf('hash')]],
  HDEL: [2, pick => [pick.keyOf('hash'), ...pick.names()]],
  SADD: [
    4,
    pick => {
      const key = pick.keyOf('set');
      return [key, ...pick.names(key)];
    },
  ],
  SREM: [2, pick => [pick.keyOf('set'), ...pick.names()]],
  SMEMBERS: [3, pick => [pick.keyOf('set')]],
  SMOVE: [2, pick => [pick.keyOf('set'), pick.keyOf('set'), pick.name()]],
  SUNIONSTORE: [1, fromSets],
  SDIFFSTORE: [1, fromSets],
  ZADD: [
    4,
    pick => {
      const key = pick.keyOf('zset');
      return [key, ...pick.names(key).flatMap(member => [pick.number(0, 3), member])];
    },
  ],
  ZINCRBY: [3, pick => [pick.keyOf('zset'), pick.number(1, 2), pick.name()]],
  ZREM: [1, pick => [pick.keyOf('zset'), ...pick.names()]],
  ZRANGE: [3, pick => [pick.keyOf('zset'), '0', '-1', 'WITHSCORES']],
  ZPOPMIN: [3, pick => [pick.emptiedKeyOf('zset')]],
  ZUNIONSTORE: [1, pick => [pick.keyOf('zset'), '2', pick.keyOf('zset'), pick.keyOf('set')]],
  XADD: [5, pick => [pick.keyOf('stream'), '1-*', 'f', pick.value(pick.one([undefined, undefined, 1_000, 3_000]))]],
  XRANGE: [3, pick => [pick.keyOf('stream'), '-', '+']],
  XDELEX: [1, pick => [pick.keyOf('stream'), 'IDS', '1', `1-${pick.number(0, 20)}`]],
  XTRIM: [1, pick => [pick.keyOf('stream'), 'MAXLEN', pick.number(2, 5), 'DELREF']],
  XGROUP: [2, pick => ['CREATE', pick.keyOf('stream'), 'g', '0', 'MKSTREAM']],
  XREADGROUP: [5, pick => ['GROUP', 'g', 'c', 'COUNT', '1', 'STREAMS', pick.keyOf('stream'), '>']],
};

/** These take the place of `OTHER_COMMANDS`. Documents use the keys of lists, and filters those of hashes. */
const MODULE_COMMANDS: Generators = {
  'JSON.SET': [2, pick => [pick.keyOf('list'), '.', `["${pick.value()}"]`]],
  'JSON.SET NX': [10, pick => [pick.keyOf('list'), '.', '[]', 'NX']],
  'JSON.ARRAPPEND': [40, pick => [pick.keyOf('list'), '.', `"${pick.value().padEnd(pick.one([0, 3_000]), '-')}"`]],
  'JSON.ARRPOP': [20, pick => [pick.keyOf('list'), '.', '0']],
  'JSON.GET': [15, pick => [pick.keyOf('list')]],
  'BF.ADD': [20, pick => [pick.keyOf('hash'), pick.number(0, 20)]],
  'BF.CARD': [10, pick => [pick.keyOf('hash')]],
};

const TIMED_COMMANDS: Generators = {
  BLPOP: [5, blockingPop],
  BRPOP: [4, blockingPop],
  BLMOVE: [3, pick => [...move(pick), pick.seconds()]],
  BLMPOP: [
    3,
    pick => {
      const keys = [pick.emptiedKeyOf('list'), pick.emptiedKeyOf('list')];
      return [pick.seconds(), '2', ...keys, pick.end(), 'COUNT', pick.number(1, 3)];
    },
  ],
  BZPOPMIN: [4, pick => [pick.emptiedKeyOf('zset'), pick.emptiedKeyOf('zset'), pick.seconds()]],
  PEXPIRE: [4, pick => [pick.key(), pick.number(20, 1_500)]],
};

/** Commands on all keys. They name the keys, which the client does not send. */
const KEYSPACE_COMMANDS: Generators = {
  FLUSHDB: [4, pick => pick.keys],
  DBSIZE: [6, pick => pick.keys],
};

const READS: readonly string[] = ['GET', 'MGET', 'LRANGE', 'HGET', 'HGETALL', 'SMEMBERS', 'ZRANGE', 'XRANGE', 'DBSIZE'];

const MAX_TRANSACTION_COMMANDS = 3;

/** Of the commands on several slots: the most keys, and the share of `FLUSHDB`. */
const MAX_SPREAD_KEYS = 5;
const FLUSHES = 0.1;

export interface CommandOptions {
  /** See `RandomArguments`. */
  readonly prefix: string;
  /** Whether only string commands are used. */
  readonly onlyStrings?: boolean;
  /** Whether JSON and Bloom filters replace the collections. */
  readonly modules?: boolean;
  readonly onlyReads?: boolean;
  /** Whether to include blocking commands and short TTLs. */
  readonly isTimed?: boolean;
  /** Whether to include `FLUSHDB` and `DBSIZE`. */
  readonly flushes?: boolean;
  /** Whether the keyspace has shards. Only `acrossSlots` then flushes. */
  readonly hasShards?: boolean;
}

/** Generates random commands on a few keys. */
export class RandomCommands {
  readonly #random: Random;
  readonly #args: RandomArguments;
  readonly #options: CommandOptions;
  /** Each command, repeated by its weight. */
  readonly #weighted: readonly (readonly [name: string, args: Generate])[];

  constructor(random: Random, keys: readonly string[], options: CommandOptions) {
    const { prefix, onlyStrings = false, onlyReads = false, isTimed = false, flushes = false } = options;
    this.#random = random;
    this.#options = options;
    this.#args = new RandomArguments(random, keys, prefix, onlyStrings);
    const generators = {
      ...STRING_COMMANDS,
      ...(onlyStrings ? {} : options.modules ? MODULE_COMMANDS : OTHER_COMMANDS),
      ...(isTimed ? TIMED_COMMANDS : {}),
      ...(flushes && !options.hasShards ? KEYSPACE_COMMANDS : {}),
    };
    const chosen = Object.entries(generators).filter(([kind]) => !onlyReads || READS.includes(kind));
    this.#weighted = chosen.flatMap(([kind, [weight, args]]) =>
      Array.from({ length: weight }, () => [kind.split(' ')[0]!, args] as const),
    );
  }

  /** The keys to pick from. */
  set keys(keys: readonly string[]) {
    this.#args.keys = keys;
  }

  next(): Command {
    const [name, args] = randomElement(this.#random, this.#weighted)!;
    return [name, ...args(this.#args)];
  }

  /** A command that a sharded keyspace splits by slot. */
  acrossSlots(): Command {
    const [pick, { onlyReads, flushes }] = [this.#args, this.#options];
    const keys = [...new Set(Array.from({ length: MAX_SPREAD_KEYS }, () => pick.keyOf('string')))];
    if (onlyReads || randomChance(this.#random, 0.6)) return ['MGET', ...keys];
    if (flushes && randomChance(this.#random, FLUSHES)) return ['FLUSHDB', ...pick.keys];
    return ['MSET', ...keys.flatMap(key => [key, pick.value()])];
  }

  /** The commands between `MULTI` and `EXEC`. */
  nextTransaction(): readonly Command[] {
    return Array.from({ length: 1 + randomBelow(this.#random, MAX_TRANSACTION_COMMANDS) }, () => this.next());
  }

  key(): string {
    return this.#args.key();
  }
}
