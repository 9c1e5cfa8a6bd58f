import { assert } from '../../lib/assert.ts';
import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance, randomFraction } from '../../lib/random.ts';
import { CACHE_VALUE_BYTES } from '../cache-limits.ts';
import type { SimKey } from '../checkers/stored-key.ts';
import type { WorkloadName } from '../options.ts';
import { COMMANDS, encodeValue, type OperationCommand } from './operation.ts';

/**
 * The class of a key, which is part of its name and determines the commands on it. Keys that are only written make the
 * strictest check: once a write has been acknowledged, nil is always wrong.
 */
type KeyClass = 'kept' | 'deleted' | 'expiring' | 'flushed' | 'counted';

/** The classes assigned to successive keys, round-robin. */
const CLASSES_OF = {
  mixed: ['kept', 'deleted', 'kept', 'expiring'],
  writes: ['kept'],
  deletes: ['deleted', 'deleted', 'deleted', 'kept'],
  expiries: ['expiring', 'expiring', 'expiring', 'kept'],
  flushes: ['flushed'],
  counters: ['counted', 'counted', 'counted', 'deleted'],
  cache: ['kept', 'deleted', 'kept', 'expiring'],
} as const satisfies Readonly<
  Record<Exclude<WorkloadName, 'fields' | 'limiters' | 'totals' | 'transactions'>, readonly KeyClass[]>
>;

/** The share of each command, in percent. */
type Mix = readonly (readonly [OperationCommand, number])[];

/** By the class of the first key. */
const MIX: Readonly<Record<KeyClass, Mix>> = {
  kept: [
    ['get', 44],
    ['set', 36],
    ['mget', 8],
    ['mset', 7],
    ['nx', 5],
  ],
  deleted: [
    ['get', 40],
    ['set', 24],
    ['del', 16],
    ['nx', 10],
    ['mget', 6],
    ['mset', 4],
  ],
  expiring: [
    ['get', 40],
    ['px', 18],
    ['set', 12],
    ['pexpire', 12],
    ['nx', 6],
    ['persist', 5],
    ['del', 4],
    ['mget', 3],
  ],
  flushed: [
    ['get', 40],
    ['set', 36],
    ['mget', 8],
    ['mset', 7],
    ['scan', 8],
    ['flushdb', 1],
  ],
  counted: [['incrby', 100]],
};

const MAX_KEYS_PER_COMMAND = 4;
const MAX_INCREMENT = 9;
const SHORTEST_TTL_MS = 50;
const LONGEST_TTL_MS = 4_000;
/** The `COUNT` of each `SCAN` request. */
const SCAN_COUNT = 7;
/** Most values are small. One in 400 is so large that messages carry it by reference. */
const SMALL_VALUE_BYTES = 64;
const LONG_VALUE_ONE_IN = 400;
const LONG_VALUE_BYTES = 17_000;

/** A request that is not assigned to a client yet. */
export interface StringRequest {
  readonly command: OperationCommand;
  readonly keys: readonly SimKey[];
  readonly values: readonly string[];
  readonly ttlMs: number;
  /** Only for `incrby`. */
  readonly amount?: number;
  readonly args: readonly Buffer[];
}

/** The names of the keys in every keyspace. A third of them share three hash tags. */
export function keyNames(count: number, workload: WorkloadName): readonly string[] {
  assert(
    workload !== 'fields' && workload !== 'limiters' && workload !== 'totals' && workload !== 'transactions',
    `The workload ${workload} has its own keys`,
  );
  const classes = CLASSES_OF[workload];
  return Array.from({ length: count }, (_, i) => {
    const name = `${classes[i % classes.length]}:${i}`;
    return i % 3 === 0 ? `{tag${i % 9}}${name}` : name;
  });
}

/** Generates the random requests of one client. Every value is unique. */
export class StringRequests {
  readonly #random: Random;
  readonly #keys: readonly SimKey[];
  /** The mix for each key. */
  readonly #mixes: readonly Mix[];
  /** The number of keys that are not counters. */
  readonly #readable: number;
  readonly #name: string;
  readonly #onlyReads: boolean;
  readonly #isCache: boolean;
  #values = 0;

  /** @param onlyReads whether this client never writes, so that its commands never wait for an indeterminate write. */
  constructor(random: Random, keys: readonly SimKey[], name: string, onlyReads: boolean, isCache = false) {
    this.#isCache = isCache;
    this.#random = random;
    this.#keys = keys;
    this.#mixes = keys.map(key => MIX[classOf(key.name)]);
    this.#readable = keys.filter(key => !isCounted(key)).length;
    this.#name = name;
    this.#onlyReads = onlyReads;
  }

  next(): StringRequest {
    const index = this.#onlyReads ? this.#randomReadable() : this.#randomIndex();
    const key = this.#keys[index]!;
    const command = this.#randomCommand(this.#mixes[index]!);
    switch (command) {
      case 'get':
      case 'del':
      case 'persist':
        return { command, keys: [key], values: [], ttlMs: 0, args: [NAMES[command], key.bytes] };
      case 'incrby': {
        const amount = 1 + randomBelow(this.#random, MAX_INCREMENT);
        return { command, keys: [key], values: [], ttlMs: 0, amount, args: [NAMES.incrby, key.bytes, bytesOf(amount)] };
      }
      case 'mget': {
        const keys = this.#randomKeys(key);
        return { command, keys, values: [], ttlMs: 0, args: [NAMES[command], ...keys.map(({ bytes }) => bytes)] };
      }
      case 'scan':
        return { command, keys: this.#keys, values: [], ttlMs: 0, args: scanFrom('0') };
      case 'flushdb':
        return { command, keys: this.#keys, values: [], ttlMs: 0, args: [NAMES.flushdb] };
      case 'pexpire': {
        const ttlMs = this.#randomTtlMs();
        return { command, keys: [key], values: [], ttlMs, args: [NAMES[command], key.bytes, bytesOf(ttlMs)] };
      }
      case 'mset': {
        const keys = this.#randomKeys(key);
        const values = keys.map(() => this.#newValue());
        const pairs = keys.flatMap(({ bytes }, i) => [bytes, this.#encode(values[i]!)]);
        return { command, keys, values, ttlMs: 0, args: [NAMES[command], ...pairs] };
      }
      default: {
        const value = this.#newValue();
        const ttlMs = command === 'px' ? this.#randomTtlMs() : 0;
        const args = [NAMES.set, key.bytes, this.#encode(value)];
        if (command !== 'set') args.push(NAMES[command]);
        if (command === 'px') args.push(bytesOf(ttlMs));
        return { command, keys: [key], values: [value], ttlMs, args };
      }
    }
  }

  /** Some keys are hot and most are cold. On a cold key an error is not hidden by the next write. */
  #randomIndex(): number {
    return Math.floor(this.#keys.length * randomFraction(this.#random) ** 2);
  }

  /** Intermediate counter values prove little, so clients never read counters. */
  #randomReadable(): number {
    for (;;) {
      const index = this.#randomIndex();
      if (!isCounted(this.#keys[index]!)) return index;
    }
  }

  #randomKeys(first: SimKey): readonly SimKey[] {
    const keys = [first];
    const count = Math.min(this.#readable, 2 + randomBelow(this.#random, MAX_KEYS_PER_COMMAND - 1));
    while (keys.length < count) {
      const key = this.#keys[this.#randomReadable()]!;
      if (!keys.includes(key)) keys.push(key);
    }
    return keys;
  }

  #randomCommand(mix: Mix): OperationCommand {
    if (this.#onlyReads) return randomChance(this.#random, 0.15) ? 'mget' : 'get';
    let left = randomBelow(this.#random, 100);
    for (const [command, share] of mix) {
      if (left < share) return command;
      left -= share;
    }
    return 'get';
  }

  #randomTtlMs(): number {
    return Math.floor(SHORTEST_TTL_MS + (LONGEST_TTL_MS - SHORTEST_TTL_MS) * randomFraction(this.#random) ** 2);
  }

  #newValue(): string {
    return `${this.#name}.${++this.#values}`;
  }

  #encode(id: string): Buffer {
    if (this.#isCache) return encodeValue(id, randomBelow(this.#random, CACHE_VALUE_BYTES));
    if (randomChance(this.#random, 1 / LONG_VALUE_ONE_IN)) return encodeValue(id, LONG_VALUE_BYTES);
    return encodeValue(id, randomBelow(this.#random, SMALL_VALUE_BYTES));
  }
}

function classOf(name: string): KeyClass {
  return CLASSES.find(each => name.includes(each))!;
}

const CLASSES = Object.keys(MIX) as readonly KeyClass[];

/** The request for the next keys of a scan. */
export function scanFrom(cursor: string): readonly Buffer[] {
  return [NAMES.scan, ...[cursor, 'COUNT', String(SCAN_COUNT)].map(arg => Buffer.from(arg))];
}

/** Whether the key is an increment-only counter. */
export function isCounted({ name }: SimKey): boolean {
  return classOf(name) === 'counted';
}

/** The commands, and the options of SET, as bytes. */
const NAMES = Object.fromEntries(COMMANDS.map(arg => [arg, Buffer.from(arg)])) as Record<OperationCommand, Buffer>;

function bytesOf(ttlMs: number): Buffer {
  return Buffer.from(String(ttlMs));
}
