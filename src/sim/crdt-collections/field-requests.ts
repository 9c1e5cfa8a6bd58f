import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance, randomElement, randomFraction, randomLogUniform } from '../../lib/random.ts';
import { CRDT_TYPES } from '../../storage/records/value-type.ts';
import { toSimKey } from '../checkers/stored-key.ts';
import { SIMULATED_KEYSPACES } from '../options.ts';
import type { VirtualTime } from '../world/virtual-clock.ts';
import { CONTESTED, Collection, type Field, type FieldCommand, type FieldOperation, SUM } from './field-history.ts';

/** The relative frequency of each command. */
type Mix = Readonly<Partial<Record<FieldCommand, number>>>;

const USUAL: Mix = { read: 30, write: 36, remove: 22, add: 12 };

/**
 * By the class of the key, which is part of its name.
 *
 * - A `kept` key loses a field only by a command that names it.
 * - The expiries of a `lasting` key come only by a broken clock.
 * - A `leased` key gets a short TTL occasionally, which one client extends or removes shortly before it is over.
 * - A `sized` key gets many fields at once, and long values.
 * - A `mixed` key is written as all types, including strings.
 */
const MIXES = {
  kept: USUAL,
  deleted: { ...USUAL, delete: 5, expireField: 5 },
  expiring: { ...USUAL, expire: 12, persist: 3, delete: 1, ttl: 5, expireField: 5 },
  lasting: { ...USUAL, expire: 6, persist: 3, ttl: 15 },
  leased: { ...USUAL, expire: 30, ttl: 5 },
  sized: { ...USUAL, delete: 4, expire: 2 },
  mixed: { ...USUAL, delete: 12, overwrite: 6, expire: 6, persist: 2, expireField: 5 },
} as const satisfies Record<string, Mix>;

/** The mix for a `leased` key whose renewal is due: after `RENEWED_AFTER` of its TTL. */
const RENEWING: Mix = { expire: 1, persist: 1 };
const RENEWED_AFTER = 0.7;
/** The pause between two leases. It is long, because a lease that runs out excuses any earlier loss of fields. */
const LEASE_PAUSE_MS = 6_000;

type KeyClass = keyof typeof MIXES;

const CLASSES = Object.keys(MIXES) as readonly KeyClass[];

const NAMES = {
  hash: { read: 'hgetall', readNamed: 'hmget', write: 'hset', add: 'hincrby', remove: 'hdel' },
  set: { read: 'smembers', readNamed: 'smismember', write: 'sadd', add: '', remove: 'srem' },
  zset: { read: 'zrange', readNamed: 'zmscore', write: 'zadd', add: 'zincrby', remove: 'zrem' },
} as const;

/** Ends the name of a key that stays in a field map for long: it gets no increments, and few new fields. */
const SMALL = ':small';
const NEW_FIELD_CHANCE = { usual: 0.8, small: 0.15 };

const FLUSH_CHANCE = 0.003;
/** Clients remove and overwrite only this many most recent fields of a key. */
const RECENT_FIELDS = 8;
const MAX_INCREMENT = 9;
const LONGEST_TTL_MS = 4_000;
const LASTING_TTL_MS = 1_800_000;
/** For a `sized` key, log-uniform: the fields of one write, and the bytes of all its values. */
const MAX_FIELDS = 1_500;
const MAX_BYTES = 256 << 10;
const SIZED_CHANCE = 0.15;

export type FieldRequest = Pick<FieldOperation, 'command' | 'fields' | 'number' | 'value' | 'args'>;

/**
 * The keys of a keyspace, each with the types as which clients write it. Every fifth has the same hash tag.
 *
 * @param seed decides the class and type of the first keys, which are the hot ones.
 */
export function collectionsOf(db: number, count: number, seed: number): readonly (readonly Collection[])[] {
  const hasMaps = SIMULATED_KEYSPACES.some(each => each.db === db && each.policy === 'eventual');
  return Array.from({ length: count }, (_, i) => {
    const keyClass = CLASSES[(seed + i) % CLASSES.length]!;
    const isMixed = keyClass === 'mixed';
    const types = isMixed ? CRDT_TYPES : [CRDT_TYPES[(seed + i) % CRDT_TYPES.length]!];
    const size = hasMaps && (i + (seed >> 1)) % 2 === 0 ? SMALL : '';
    const key = toSimKey(db, `${i % 5 === 0 ? '{tag}' : ''}${keyClass}:${isMixed ? 'any' : types[0]}:${i}${size}`);
    return types.map(type => new Collection(key, type, isMixed));
  });
}

/** Generates random requests for all clients. Most fields are written once, and no two writes have the same value. */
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
    const command = this.#randomCommand(random, collection);
    const request = (fields: readonly Field[], number: number, verb: string, ...rest: (string | number)[]) =>
      ({ command, fields, number, value: '', args: [verb, key.name, ...rest.map(String)] }) satisfies FieldRequest;
    switch (command) {
      case 'read': {
        if (randomChance(random, 0.7))
          return request([], 0, NAMES[type].read, ...(type === 'zset' ? [0, -1, 'withscores'] : []));
        const fields = randomFields(random, collection, () => undefined);
        return request(fields, 0, NAMES[type].readNamed, ...fields.map(({ name }) => name));
      }
      case 'write': {
        const number = ++this.#writes;
        const { fields, value } = randomWrite(random, collection, number);
        const pairs = fields.flatMap(({ name }) => ({ hash: [name, value], set: [name], zset: [value, name] })[type]);
        return { ...request(fields, number, NAMES[type].write, ...pairs), value };
      }
      case 'remove': {
        const fields = randomFields(random, collection, () => undefined);
        return request(fields, 0, NAMES[type].remove, ...fields.map(({ name }) => name));
      }
      case 'add': {
        const name = randomChance(random, 0.5) ? SUM : randomElement(random, CONTESTED)!;
        const amount = 1 + randomBelow(random, MAX_INCREMENT);
        const pair = type === 'hash' ? [name, amount] : [amount, name];
        return request([collection.field(name)], amount, NAMES[type].add, ...pair);
      }
      case 'expire': {
        const ttlMs = this.#randomTtlMs(random, collection);
        const value = String(Math.floor(this.#time.wallMs + ttlMs));
        // After a lease, only a node that has missed the renewal and recreated the key accepts a TTL, which is then the last.
        const options = (this.#leaseOf(collection)?.number ?? Infinity) < this.#time.nowMs ? ['nx'] : [];
        return { ...request([], this.#time.nowMs + ttlMs, 'pexpireat', value, ...options), value };
      }
      case 'expireField': {
        const fields = randomFields(random, collection, () => undefined);
        const ttlMs = randomChance(random, 0.3) ? LASTING_TTL_MS : LONGEST_TTL_MS * randomFraction(random) ** 2;
        const list = ['fields', fields.length, ...fields.map(({ name }) => name)];
        return request(fields, this.#time.nowMs + ttlMs, 'hpexpireat', Math.floor(this.#time.wallMs + ttlMs), ...list);
      }
      case 'overwrite': {
        const expiry = randomChance(random, 0.5) ? ['px', randomLogUniform(random, LONGEST_TTL_MS)] : [];
        return request([], 0, 'set', ++this.#writes, ...expiry);
      }
      case 'flush':
        return { command, fields: [], number: 0, value: '', args: ['flushdb'] };
      default:
        return request([], 0, { delete: 'del', persist: 'persist', ttl: 'pexpiretime' }[command]);
    }
  }

  #randomCommand(random: Random, collection: Collection): FieldCommand {
    if (this.#hasFlushes && randomChance(random, FLUSH_CHANCE)) return 'flush';
    const mix = { ...this.#mixOf(collection) };
    if (collection.type === 'set' || isSmall(collection)) mix.add &&= 0;
    if (collection.type !== 'hash') mix.expireField &&= 0;
    const shares = Object.entries(mix) as [FieldCommand, number][];
    return randomElement(
      random,
      shares.flatMap(([command, share]) => new Array<FieldCommand>(share).fill(command)),
    )!;
  }

  #mixOf(collection: Collection): Mix {
    const usual: Mix = MIXES[classOf(collection)];
    const lease = this.#leaseOf(collection);
    if (lease === undefined) return usual;
    const elapsed = (this.#time.nowMs - lease.startMs) / (lease.number - lease.startMs);
    if (elapsed > RENEWED_AFTER && collection.expiry.writes.at(-1) === lease) return RENEWING;
    return elapsed > 1 ? usual : { ...usual, expire: 0 };
  }

  #randomTtlMs(random: Random, collection: Collection): number {
    const keyClass = classOf(collection);
    if (keyClass === 'lasting' || this.#leaseOf(collection) !== undefined) return LASTING_TTL_MS;
    return LONGEST_TTL_MS * randomFraction(random) ** (keyClass === 'leased' ? 1 : 2);
  }

  /** The last short expiry of a `leased` key, until the next one is due. */
  #leaseOf(collection: Collection): FieldOperation | undefined {
    if (classOf(collection) !== 'leased') return undefined;
    const isLease = ({ command, startMs, number, reply }: FieldOperation): boolean =>
      command === 'expire' && reply !== 0 && number - startMs <= LONGEST_TTL_MS;
    const lease = collection.expiry.writes.findLast(isLease);
    return lease !== undefined && lease.number + LEASE_PAUSE_MS > this.#time.nowMs ? lease : undefined;
  }
}

function isSmall({ key }: Collection): boolean {
  return key.name.endsWith(SMALL);
}

function classOf({ key }: Collection): KeyClass {
  return CLASSES.find(each => key.name.includes(each))!;
}

/** @param number makes the value, and the names of new fields, unique. */
function randomWrite(random: Random, collection: Collection, number: number): { fields: Field[]; value: string } {
  const { type } = collection;
  const value = type === 'set' ? '' : String(number);
  const newFieldChance = NEW_FIELD_CHANCE[isSmall(collection) ? 'small' : 'usual'];
  if (classOf(collection) !== 'sized' || !randomChance(random, SIZED_CHANCE))
    return {
      fields: randomFields(random, collection, i =>
        randomChance(random, newFieldChance) ? `f${number}.${i}` : undefined,
      ),
      value,
    };
  const fields = Array.from({ length: randomLogUniform(random, MAX_FIELDS) }, (_, i) =>
    collection.field(`f${number}.${i}`),
  );
  return {
    fields,
    value: type === 'hash' ? value.padEnd(randomLogUniform(random, MAX_BYTES) / fields.length, '.') : value,
  };
}

/** One or two fields. @param fresh the name of a new one, or undefined for a recent or a contested one. */
function randomFields(random: Random, collection: Collection, fresh: (i: number) => string | undefined): Field[] {
  const recent = [...collection.fields.keys()].slice(-RECENT_FIELDS).filter(name => name !== SUM);
  const randomName = (i: number): string => fresh(i) ?? randomElement(random, [...recent, ...CONTESTED])!;
  const names = randomChance(random, 0.2) ? [randomName(0), randomName(1)] : [randomName(0)];
  return [...new Set(names)].map(name => collection.field(name));
}
