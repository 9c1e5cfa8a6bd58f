import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';

const CARTS = 20;
const PRODUCTS = 20;
const PLAYERS = 20;
/** A customer's pause between two orders. */
const THINK_MS = 50;

/** The keys of a shop, in a form that does not depend on the order of fields. */
type Contents = Record<string, string | Record<string, string>>;

/**
 * A shop in one database, with a model of its acknowledged writes. All customers share the carts, counters and the
 * leaderboard, so both regions write to the same keys. Each cart line has one writer, so the result is determined.
 */
export class Shop {
  readonly errors: string[] = [];
  /** The latency of each command since the last `takeLatenciesMs`. */
  #latenciesMs: number[] = [];
  readonly #strings = new Map<string, string>();
  readonly #collections = new Map<string, Map<string, string>>();
  readonly #deleted = new Set<string>();
  #customers: Promise<void>[] = [];
  #isOpen = true;

  get commands(): number {
    return this.#latenciesMs.length;
  }

  takeLatenciesMs(): readonly number[] {
    return this.#latenciesMs.splice(0).sort((a, b) => a - b);
  }

  /** Adds a customer, who sends one command at a time until the shop closes. */
  serve(client: Redis): void {
    this.#customers.push(this.#shop(client, this.#customers.length + 1));
  }

  async close(): Promise<void> {
    this.#isOpen = false;
    await Promise.all(this.#customers);
  }

  /** The result of all acknowledged writes. */
  get expected(): Contents {
    const collections = [...this.#collections].map(([key, fields]) => [key, Object.fromEntries(fields)]);
    return Object.fromEntries([...this.#strings, ...collections]);
  }

  /** Reads every key that was ever written. */
  async read(client: Redis): Promise<Contents> {
    const keys = [...this.#strings.keys(), ...this.#deleted, ...this.#collections.keys()];
    const entries = await Promise.all(keys.map(async key => [key, await readKey(client, key)]));
    return Object.fromEntries(entries.filter(([, value]) => value !== null));
  }

  async #shop(client: Redis, customer: number): Promise<void> {
    const random = new SeededRandom(customer);
    for (let order = 0; this.#isOpen; order++) {
      await this.#order(client, customer, order, random).catch(error =>
        this.errors.push(`customer ${customer}: ${error}`),
      );
      await sleep(THINK_MS);
    }
  }

  async #order(client: Redis, customer: number, order: number, random: SeededRandom): Promise<void> {
    const run = async (command: string, ...args: (string | number)[]): Promise<unknown> => {
      const startMs = performance.now();
      const reply = await client.call(command, args).catch(({ message }) => {
        throw new Error(`${command} ${args.join(' ')}: ${message}`);
      });
      this.#latenciesMs.push(performance.now() - startMs);
      return reply;
    };
    const [user, product, player] = [CARTS, PRODUCTS, PLAYERS].map(bound => randomBelow(random, bound));
    const quantity = 1 + randomBelow(random, 5);
    const [cart, wishes, line] = [`cart:${user}`, `wishes:${user}`, `${customer}:${product}`];

    if (order % 4 === 3) {
      await run('HDEL', cart, line);
      this.#fieldsOf(cart).delete(line);
      await run('SREM', wishes, line);
      this.#fieldsOf(wishes).delete(line);
    } else {
      await run('HSET', cart, line, quantity);
      this.#fieldsOf(cart).set(line, `${quantity}`);
      await run('SADD', wishes, line);
      this.#fieldsOf(wishes).set(line, '');
    }
    const [seen, written] = [await run('HGET', cart, line), this.#fieldsOf(cart).get(line) ?? null];
    if (seen !== written) throw new Error(`read ${seen} in ${cart} ${line} after writing ${written}`);

    await run('INCR', 'orders');
    add(this.#strings, 'orders', 1);
    await run('DECRBY', `stock:${product}`, quantity);
    add(this.#strings, `stock:${product}`, -quantity);
    await run('ZINCRBY', 'leaderboard', quantity, `player:${player}`);
    add(this.#fieldsOf('leaderboard'), `player:${player}`, quantity);
    await run('ZREVRANGE', 'leaderboard', 0, 9);

    // A cache miss, a new key, and now and then the deletion of an old one, which the other region may already have.
    const key = `order:${customer}:${order}`;
    await run('GET', key);
    await run('SET', key, line);
    this.#strings.set(key, line);
    if (order % 4 > 0) return;
    const cancelled = `order:${customer}:${order / 4}`;
    await run('DEL', cancelled);
    this.#strings.delete(cancelled);
    this.#deleted.add(cancelled);
  }

  #fieldsOf(key: string): Map<string, string> {
    const fields = this.#collections.get(key) ?? new Map();
    this.#collections.set(key, fields);
    return fields;
  }
}

function add(numbers: Map<string, string>, name: string, amount: number): void {
  numbers.set(name, `${Number(numbers.get(name) ?? 0) + amount}`);
}

async function readKey(client: Redis, key: string): Promise<Contents[string] | null> {
  if (key.startsWith('cart:')) return client.hgetall(key);
  if (key.startsWith('wishes:')) return Object.fromEntries((await client.smembers(key)).map(member => [member, '']));
  if (key !== 'leaderboard') return client.get(key);
  const flat = await client.zrange(key, 0, '-1', 'WITHSCORES');
  return Object.fromEntries(flat.flatMap((member, i) => (i % 2 === 0 ? [[member, flat[i + 1]!]] : [])));
}
