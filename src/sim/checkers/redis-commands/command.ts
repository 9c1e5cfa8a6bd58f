/** A command as a client sends it: its name in capitals, then its arguments. */
export type Command = readonly string[];

/** A reply of the Redis protocol. A status such as `OK` is a string. */
export type Reply = string | number | null | ErrorReply | readonly Reply[];

export interface ErrorReply {
  /** The whole message, starting with the error code. */
  readonly error: string;
}

/** An immutable stream with IDs of the form `1-<sequence>` and at most one consumer group. */
export interface ModelStream {
  /** The number of entries ever added, which is also the next sequence number. */
  readonly added: number;
  /** The sequence number that the group has read last; −1 for none; undefined without a group. */
  readonly read: number | undefined;
  readonly entries: readonly (readonly [sequence: number, value: string])[];
}

/** The value types. Values are immutable, because states share them. */
export interface Contents {
  readonly string: string;
  readonly list: readonly string[];
  readonly hash: ReadonlyMap<string, string>;
  readonly set: ReadonlySet<string>;
  readonly zset: ReadonlyMap<string, number>;
  readonly stream: ModelStream;
  readonly 'ReJSON-RL': string;
  readonly 'MBbloom--': ReadonlySet<string>;
}

export type Type = keyof Contents;

/** The model's keyspace, as commands see it. */
export interface ModelKeys {
  /** Runs a command of a script. @throws RedisError */
  call(command: Command): Reply;
  /**
   * A command calls this if its reply does not reveal whether it changed anything. Otherwise the search would linearize
   * it as soon as it is a no-op, and never try a later point.
   */
  mayHaveChanged(): void;
  has(key: string): boolean;
  typeOf(key: string): Type | undefined;
  /** @throws RedisError if the key has a value of another type. */
  find<T extends Type>(type: T, key: string): Contents[T] | undefined;
  /** Updates the value of a key. An empty collection deletes the key. */
  put<T extends Type>(type: T, key: string, content: Contents[T]): void;
  /** Overwrites the key and clears its TTL. */
  replace<T extends Type>(type: T, key: string, content: Contents[T]): void;
  copyKey(from: string, to: string): void;
  /** Counts as a change of both keys, even if they are missing. */
  swapKeys(first: string, second: string): void;
  expiryOf(key: string): string | undefined;
  setExpiry(key: string, expiry: string | undefined): void;
  /** @returns whether the key existed. */
  delete(key: string): boolean;
}

/** The reference semantics of one Redis command, written for clarity and small values. */
export interface ModelCommand {
  keys(args: Command): readonly string[];
  /** @throws RedisError. Earlier changes are not rolled back. */
  run(redis: ModelKeys, args: Command): Reply;
  /** Whether it never changes a key. */
  readonly isRead?: true;
}

export class RedisError extends Error {
  override readonly name = 'RedisError';
}

export const firstKey = ([key]: Command): readonly string[] => [key!];
export const firstTwo = (args: Command): readonly string[] => args.slice(0, 2);
export const allKeys = (args: Command): readonly string[] => args;

/** `[a, b, c, d]` as `[[a, b], [c, d]]`. */
export function pairsOf(args: Command): readonly (readonly [string, string])[] {
  return args.flatMap((each, i) => (i % 2 === 0 ? [[each, args[i + 1]!] as const] : []));
}
