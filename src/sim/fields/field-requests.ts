import { drawBelow, drawChance, drawFraction, drawOne } from '../../lib/draw.ts';
import type { Random } from '../../ports/random.ts';
import { MERGING_TYPES } from '../../store/value-type.ts';
import { toSimKey } from '../stored-key.ts';
import type { VirtualTime } from '../virtual-clock.ts';
import { CONTESTED, Collection, type Field, type FieldCommand, type FieldOperation, SUM } from './field-history.ts';

/** How often each command is drawn. */
type Mix = Readonly<Partial<Record<FieldCommand, number>>>;

const USUAL: Mix = { read: 30, write: 36, remove: 22, add: 12 };

/**
 * By the class of the key, which is part of its name. A `kept` key loses a field only by a command that names it. The
 * expiries of a `lasting` key come only by a broken clock.
 */
const MIXES: Readonly<Record<string, Mix>> = {
  kept: USUAL,
  deleted: { ...USUAL, delete: 5 },
  expiring: { ...USUAL, expire: 12, persist: 3, delete: 1 },
  lasting: { ...USUAL, expire: 6, persist: 3 },
};

const CLASSES = Object.keys(MIXES);

const WORDS = {
  hash: { read: 'hgetall', write: 'hset', add: 'hincrby', remove: 'hdel' },
  set: { read: 'smembers', write: 'sadd', add: '', remove: 'srem' },
  zset: { read: 'zrange', write: 'zadd', add: 'zincrby', remove: 'zrem' },
} as const;

const FLUSH_CHANCE = 0.003;
/** Clients remove and overwrite the last so many fields of a key. */
const RECENT_FIELDS = 8;
const MOST_ADDED = 9;
const LONGEST_TTL_MS = 4_000;
const LASTING_TTL_MS = 1_800_000;

export type FieldRequest = Pick<FieldOperation, 'command' | 'fields' | 'number' | 'words'>;

/** The keys of a keyspace: each class with each type. Every fifth has the same slot. */
export function collectionsOf(db: number, count: number): readonly Collection[] {
  return Array.from({ length: count }, (_, i) => {
    const type = MERGING_TYPES[i % MERGING_TYPES.length]!;
    const name = `${CLASSES[i % CLASSES.length]}:${type}:${i}`;
    return new Collection(toSimKey(db, i % 5 === 0 ? `{tag}${name}` : name), type);
  });
}

/** Draws the requests of all clients. Most fields are written once, and no two writes have the same value. */
export class FieldRequests {
  readonly #time: VirtualTime;
  readonly #hasFlushes: boolean;
  #writes = 0;

  constructor(time: VirtualTime, hasFlushes: boolean) {
    this.#time = time;
    this.#hasFlushes = hasFlushes;
  }

  next(random: Random, collection: Collection): FieldRequest {
    const { key, type } = collection;
    const command = this.#drawCommand(random, collection);
    const request = (fields: readonly Field[], number: number, word: string, ...rest: (string | number)[]) =>
      ({ command, fields, number, words: [word, key.name, ...rest.map(String)] }) satisfies FieldRequest;
    switch (command) {
      case 'read':
        return request([], 0, WORDS[type].read, ...(type === 'zset' ? [0, -1, 'withscores'] : []));
      case 'write': {
        const value = ++this.#writes;
        const fields = drawFields(random, collection, i => (drawChance(random, 0.8) ? `f${value}.${i}` : undefined));
        const pairs = fields.flatMap(({ name }) => ({ hash: [name, value], set: [name], zset: [value, name] })[type]);
        return request(fields, value, WORDS[type].write, ...pairs);
      }
      case 'remove': {
        const fields = drawFields(random, collection, () => undefined);
        return request(fields, 0, WORDS[type].remove, ...fields.map(({ name }) => name));
      }
      case 'add': {
        const name = drawChance(random, 0.5) ? SUM : drawOne(random, CONTESTED)!;
        const amount = 1 + drawBelow(random, MOST_ADDED);
        const pair = type === 'hash' ? [name, amount] : [amount, name];
        return request([collection.field(name)], amount, WORDS[type].add, ...pair);
      }
      case 'expire': {
        const ttlMs = key.name.includes('lasting') ? LASTING_TTL_MS : LONGEST_TTL_MS * drawFraction(random) ** 2;
        return request([], this.#time.nowMs + ttlMs, 'pexpireat', Math.floor(this.#time.wallMs + ttlMs));
      }
      case 'flush':
        return { command, fields: [], number: 0, words: ['flushdb'] };
      default:
        return request([], 0, command === 'delete' ? 'del' : 'persist');
    }
  }

  #drawCommand(random: Random, { key, type }: Collection): FieldCommand {
    if (this.#hasFlushes && drawChance(random, FLUSH_CHANCE)) return 'flush';
    const mix = MIXES[CLASSES.find(each => key.name.includes(each))!]!;
    const shares = Object.entries(type === 'set' ? { ...mix, add: 0 } : mix) as [FieldCommand, number][];
    return drawOne(
      random,
      shares.flatMap(([command, share]) => new Array<FieldCommand>(share).fill(command)),
    )!;
  }
}

/** One or two fields. @param fresh the name of a new one, or undefined for a recent or a contested one. */
function drawFields(random: Random, collection: Collection, fresh: (i: number) => string | undefined): Field[] {
  const recent = [...collection.fields.keys()].slice(-RECENT_FIELDS).filter(name => name !== SUM);
  const drawName = (i: number): string => fresh(i) ?? drawOne(random, [...recent, ...CONTESTED])!;
  const names = drawChance(random, 0.2) ? [drawName(0), drawName(1)] : [drawName(0)];
  return [...new Set(names)].map(name => collection.field(name));
}
