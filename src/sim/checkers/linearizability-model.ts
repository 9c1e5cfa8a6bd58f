import { assert } from '../../lib/assert.ts';
import { sha1Hex } from '../../lib/sha.ts';
import {
  type Command,
  type Contents,
  type ModelCommand,
  type ModelKeys,
  RedisError,
  type Reply,
  type Type,
} from './redis-commands/command.ts';
import { HASHES_AND_SETS } from './redis-commands/hashes-and-sets.ts';
import { KEYS } from './redis-commands/keys.ts';
import { LISTS, undoOf } from './redis-commands/lists.ts';
import { MODULES } from './redis-commands/modules.ts';
import { EVAL } from './redis-commands/scripts.ts';
import { SORTED_SETS } from './redis-commands/sorted-sets.ts';
import { STREAMS } from './redis-commands/streams.ts';
import { STRINGS } from './redis-commands/strings.ts';

const COMMANDS: Readonly<Record<string, ModelCommand>> = {
  ...STRINGS,
  ...KEYS,
  ...LISTS,
  ...HASHES_AND_SETS,
  ...SORTED_SETS,
  ...STREAMS,
  ...MODULES,
  EVAL,
};

/** The keys that a command names, `WATCH` included. */
export function keysOf([name, ...args]: Command): readonly string[] {
  return name === 'WATCH' ? args : modelOf(name!).keys(args);
}

/** Whether the command never changes a key. */
export function isRead([name]: Command): boolean {
  return modelOf(name!).isRead === true;
}

function modelOf(name: string): ModelCommand {
  const command = COMMANDS[name];
  assert(command !== undefined, `Cannot check ${name}: the model does not know it`);
  return command;
}

const WRONG_TYPE = new RedisError('WRONGTYPE Operation against a key holding the wrong kind of value');

/** Longer value texts are hashed, because the search memoizes the texts of all states. */
const LONGEST_TEXT = 40;

class Value<T extends Type = Type> {
  readonly type: T;
  readonly content: Contents[T];
  readonly expiry: string | undefined;
  #text: string | undefined;

  constructor(type: T, content: Contents[T], expiry: string | undefined) {
    this.type = type;
    this.content = content;
    this.expiry = expiry;
  }

  /** Equal for equal values only. */
  get text(): string {
    this.#text ??= this.#toText();
    return this.#text;
  }

  #toText(): string {
    const { type, content, expiry } = this;
    const isOrdered = typeof content === 'string' || Array.isArray(content) || type === 'stream';
    const elements = isOrdered ? content : [...(content as Iterable<unknown>)].map(each => JSON.stringify(each)).sort();
    const text = JSON.stringify([type, elements, expiry]);
    return text.length <= LONGEST_TEXT ? text : sha1Hex(Buffer.from(text));
  }
}

/** Empty strings and streams still exist as values. */
function isEmpty(content: Contents[Type]): boolean {
  if (typeof content === 'string' || 'added' in content) return false;
  return ('size' in content ? content.size : content.length) === 0;
}

/** The keys that a transaction watches, or `changed` as soon as one of them has changed. */
type Watch = ReadonlySet<string> | 'changed';

/**
 * The sequential specification of Redis for the commands of a history, without a clock. Watched keys are tracked by
 * transaction number.
 */
export class ModelRedis implements ModelKeys {
  readonly #values: Map<string, Value>;
  readonly #watches: Map<number, Watch>;
  /** By client number: the command that undoes the pop of a disconnected client. */
  readonly #undos: Map<number, Command>;
  #isChanged = false;

  private constructor(values: Map<string, Value>, watches: Map<number, Watch>, undos: Map<number, Command>) {
    this.#values = values;
    this.#watches = watches;
    this.#undos = undos;
  }

  static empty(): ModelRedis {
    return new ModelRedis(new Map(), new Map(), new Map());
  }

  copy(): ModelRedis {
    return new ModelRedis(new Map(this.#values), new Map(this.#watches), new Map(this.#undos));
  }

  /** Whether anything has changed since this copy was made. */
  get isChanged(): boolean {
    return this.#isChanged;
  }

  mayHaveChanged(): void {
    this.#isChanged = true;
  }

  run(command: Command): Reply {
    try {
      return this.call(command);
    } catch (error) {
      if (error instanceof RedisError) return { error: error.message };
      throw error;
    }
  }

  call([name, ...args]: Command): Reply {
    return modelOf(name!).run(this, args);
  }

  watch(transaction: number, keys: readonly string[]): Reply {
    this.#isChanged = true;
    const watch = this.#watches.get(transaction) ?? new Set();
    if (watch !== 'changed') this.#watches.set(transaction, new Set([...watch, ...keys]));
    return 'OK';
  }

  /** @returns the replies of the commands, or nil if a watched key has changed. */
  exec(transaction: number, commands: readonly Command[]): Reply {
    const watch = this.#watches.get(transaction);
    if (this.#watches.delete(transaction)) this.#isChanged = true;
    return watch === 'changed' ? null : commands.map(command => this.run(command));
  }

  /** Runs a blocking pop for a client that may have disconnected. */
  take(client: number, command: Command): Reply {
    const reply = this.run(command);
    if (Array.isArray(reply)) this.#undos.set(client, undoOf(command, reply.flat() as string[]));
    return reply;
  }

  /** Undoes the client's pop, if any. */
  putBack(client: number): void {
    const command = this.#undos.get(client);
    if (command === undefined) return;
    this.#undos.delete(client);
    this.run(command);
  }

  has(key: string): boolean {
    return this.#values.has(key);
  }

  typeOf(key: string): Type | undefined {
    return this.#values.get(key)?.type;
  }

  find<T extends Type>(type: T, key: string): Contents[T] | undefined {
    const value = this.#values.get(key);
    if (value !== undefined && value.type !== type) throw WRONG_TYPE;
    return value?.content as Contents[T] | undefined;
  }

  put<T extends Type>(type: T, key: string, content: Contents[T]): void {
    this.#put(key, new Value(type, content, this.expiryOf(key)));
  }

  replace<T extends Type>(type: T, key: string, content: Contents[T]): void {
    this.#put(key, new Value(type, content, undefined));
  }

  copyKey(from: string, to: string): void {
    this.#put(to, this.#values.get(from)!);
  }

  swapKeys(first: string, second: string): void {
    const swapped = [
      [first, this.#values.get(second)],
      [second, this.#values.get(first)],
    ] as const;
    for (const [key, value] of swapped) {
      if (value === undefined) this.#values.delete(key);
      else this.#values.set(key, value);
      this.#touch(key);
    }
  }

  expiryOf(key: string): string | undefined {
    return this.#values.get(key)?.expiry;
  }

  setExpiry(key: string, expiry: string | undefined): void {
    const { type, content } = this.#values.get(key)!;
    this.#put(key, new Value(type, content, expiry));
  }

  #put(key: string, value: Value): void {
    const { content } = value;
    if (isEmpty(content)) return void this.delete(key);
    this.#values.set(key, value);
    this.#touch(key);
  }

  delete(key: string): boolean {
    const existed = this.#values.delete(key);
    if (existed) this.#touch(key);
    return existed;
  }

  /** A text that is equal for equal states only. @param keys all keys, always in the same order. */
  fingerprint(keys: readonly string[]): string {
    const values = keys.map(key => this.#values.get(key)?.text ?? '').join();
    if (this.#watches.size + this.#undos.size === 0) return values;
    const watches = [...this.#watches].sort(([a], [b]) => a - b);
    return JSON.stringify([
      values,
      watches.map(([transaction, watch]) => [transaction, watch === 'changed' ? watch : [...watch].sort()]),
      [...this.#undos].sort(([a], [b]) => a - b),
    ]);
  }

  #touch(key: string): void {
    this.#isChanged = true;
    for (const [transaction, watch] of this.#watches) {
      if (watch !== 'changed' && watch.has(key)) this.#watches.set(transaction, 'changed');
    }
  }
}
