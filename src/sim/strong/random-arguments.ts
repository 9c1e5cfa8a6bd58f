import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance, randomElement, shuffled } from '../../lib/random.ts';

type Type = 'string' | 'list' | 'hash' | 'set' | 'zset' | 'stream';

/** The usual type of each key, by its number: `k0`, `k1` and so on. */
const TYPES: readonly Type[] = ['string', 'list', 'hash', 'set', 'zset', 'string', 'list', 'hash', 'stream', 'zset'];
/** Keys from this number on are usually large, and rarely deleted or overwritten. */
const FIRST_LASTING = 6;

/** The fraction of commands that ignore the key's usual type. */
const ANY_TYPE = 0.03;

/** The share of values that are numbers, so that `INCR` and `DECRBY` often succeed. */
const NUMBERS = 0.3;

/** Fields of hashes, and members of sets. */
const NAMES = ['a', 'b', 'c'] as const;

/** The fraction of inserts that make a collection large. For the tilde see `toBytes`. */
const LARGE = 0.03;
const LARGE_IF_LASTING = 0.2;
const LONG_NAMES = Array.from({ length: 20 }, (_, i) => `<${i}~300>`);
/** Elements from 1 KiB on have pages of their own. */
const LENGTHS = [200, 400, 3_000] as const;

/** Generates random arguments for commands on a few keys. Values are numbers, or unique strings in angle brackets. */
export class RandomArguments {
  /** The keys to pick from. */
  keys: readonly string[];
  readonly #random: Random;
  readonly #prefix: string;
  readonly #onlyStrings: boolean;
  #values = 0;

  /**
   * @param prefix a value prefix that is unique to the client.
   * @param onlyStrings whether all keys hold strings.
   */
  constructor(random: Random, keys: readonly string[], prefix: string, onlyStrings: boolean) {
    this.#random = random;
    this.keys = keys;
    this.#prefix = prefix;
    this.#onlyStrings = onlyStrings;
  }

  key(): string {
    const key = this.one(this.keys);
    return isLasting(key) && !this.#onlyStrings ? this.one(this.keys) : key;
  }

  /** Two keys that mostly have the same type. */
  similarKeys(): readonly [string, string] {
    const key = this.key();
    return [key, this.keyOf(typeOf(key))];
  }

  /** One key or two, all different. */
  keysOf(type?: Type): readonly string[] {
    const count = 1 + randomBelow(this.#random, 2);
    return [...new Set(Array.from({ length: count }, () => (type === undefined ? this.key() : this.keyOf(type))))];
  }

  /** A key that mostly has this type. */
  keyOf(type: Type): string {
    return this.#onlyStrings ? this.key() : this.#usually(this.keys.filter(key => typeOf(key) === type));
  }

  /** A key to pop from: usually a small one, so that it is often empty. */
  emptiedKeyOf(type: Type): string {
    return this.#usually(this.#passingKeys.filter(key => typeOf(key) === type));
  }

  get #passingKeys(): readonly string[] {
    return this.keys.filter(key => !isLasting(key));
  }

  #usually(keys: readonly string[]): string {
    const isAnyType = keys.length === 0 || randomChance(this.#random, ANY_TYPE);
    return isAnyType ? (randomElement(this.#random, this.#passingKeys) ?? this.key()) : this.one(keys);
  }

  /** A field or member. */
  name(): string {
    return this.one(randomChance(this.#random, LARGE) ? LONG_NAMES : NAMES);
  }

  /** @param to the destination key; sometimes it gets enough names to become large. */
  names(to?: string): readonly string[] {
    if (to !== undefined && this.#becomesLarge(to)) return LONG_NAMES;
    return shuffled(this.#random, NAMES).slice(0, 1 + randomBelow(this.#random, 2));
  }

  /** @param to as for `names`. */
  elements(to: string): readonly string[] {
    const isLarge = this.#becomesLarge(to);
    const length = isLarge ? this.one(LENGTHS) : undefined;
    return Array.from({ length: 1 + randomBelow(this.#random, isLarge ? 20 : 2) }, () => this.value(length));
  }

  #becomesLarge(key: string): boolean {
    return randomChance(this.#random, isLasting(key) ? LARGE_IF_LASTING : LARGE);
  }

  value(length?: number): string {
    if (length === undefined && randomChance(this.#random, NUMBERS)) return this.number(0, 9);
    const name = `${this.#prefix}${++this.#values}`;
    return length === undefined ? `<${name}>` : `<${name}~${length}>`;
  }

  /** @param max inclusive. */
  number(min: number, max: number): string {
    return String(min + randomBelow(this.#random, max - min + 1));
  }

  /** The timeout of a blocking command. */
  seconds(): string {
    return String((1 + randomBelow(this.#random, 150)) / 100);
  }

  end(): string {
    return this.one(['LEFT', 'RIGHT']);
  }

  one<T>(items: readonly T[]): T {
    return randomElement(this.#random, items)!;
  }
}

function typeOf(key: string): Type {
  return TYPES[numberOf(key) % TYPES.length]!;
}

function isLasting(key: string): boolean {
  return numberOf(key) % TYPES.length >= FIRST_LASTING;
}

function numberOf(key: string): number {
  return Number.parseInt(key.slice(1), 10);
}
