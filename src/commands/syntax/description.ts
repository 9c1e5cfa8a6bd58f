import { parseInteger } from '../../protocol/resp/int64.ts';
import type { KeyEvent } from '../../types/dataset/key-events.ts';

/** Redis's command flags that have a meaning here, in the order of `COMMAND`. */
export const COMMAND_FLAGS = [
  'write',
  'readonly',
  'denyoom',
  'admin',
  'pubsub',
  'noscript',
  'blocking',
  'loading',
  'stale',
  'skip_monitor',
  'skip_slowlog',
  'fast',
  'no_auth',
  'no_mandatory_keys',
  'no_async_loading',
  'no_multi',
  'movablekeys',
  'allow_busy',
] as const;

export type CommandFlag = (typeof COMMAND_FLAGS)[number];

/**
 * Key positions, as in Redis: every `step`-th argument from `first` to `last`, which counts from the end if negative.
 */
export interface KeyPositions {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

/**
 * Metadata that only `COMMAND` uses. The values of Redis 7.2 are in `redis-facts.json`, so a command declares only what
 * Redis lacks or what differs here.
 */
export interface CommandFacts {
  /** The Redis version that introduced the command. */
  readonly since?: string;
  /** Absent if it depends on what the command runs, such as a script. */
  readonly complexity?: string;
  /** Hints for proxies and cluster clients ("Command tips" in Redis's documentation). */
  readonly tips?: readonly string[];
}

export interface Description extends CommandFacts {
  /** Lower case. For a subcommand without the name of its container. */
  readonly name: string;
  /** As in `CommandSpec`, only if Redis's differs from what `usage` implies. */
  readonly arity?: number;
  readonly flags: readonly CommandFlag[];
  /** Absent if the command has no keys. */
  readonly keys?: KeyPositions;
  /** How the command uses its keys, as Redis's key flags (`RO`, `access`). Only for commands with keys. */
  readonly keyFlags?: readonly string[];
  /** The flags of the keys after the first, if they differ. */
  readonly laterKeyFlags?: readonly string[];
  readonly keyNotes?: string;
  /** For commands whose key flags depend on their arguments. */
  keyFlagsOf?(args: readonly Buffer[]): readonly string[];
  /** Redis's ACL categories without `@`, apart from those implied by the flags. Defaults to the group's category. */
  readonly categories?: readonly string[];
  /** One short sentence, for `COMMAND DOCS` and `HELP`. */
  readonly summary: string;
  /** The syntax of the arguments after the name, in the notation of `parseUsage`. It determines the arity. */
  readonly usage?: string;
  readonly group: string;
  /** The index of the `numkeys` argument, if there is one. */
  readonly keyCountAt?: number;
  /** The distance between the keys after `numkeys`; default 1. */
  readonly keyCountStep?: number;
  /** Key spec for keys that are the first half of the arguments after a keyword, searched from an index. */
  readonly keysAfter?: { readonly keyword: string; readonly from: number };
  /** Returns the indexes of keys that are arguments of options, such as `STORE`. */
  optionalKeyIndexes?(args: readonly Buffer[]): readonly number[];
  /** Key specs for option keys, each of which follows a keyword that is searched from an index. */
  readonly optionalKeys?: readonly {
    readonly keyword: string;
    readonly from: number;
    readonly flags: readonly string[];
  }[];
  /** Key specs of the type `unknown`, which have a note instead of a position. */
  readonly unknownKeys?: readonly { readonly notes: string; readonly flags: readonly string[] }[];
  /** For a command that can read arbitrary keys by pattern: returns the index of the first such pattern. */
  keyPatternIndex?(args: readonly Buffer[]): number | undefined;
  /** The arguments that are database numbers and need an ACL permission. */
  databasesIn?(args: readonly Buffer[]): readonly Buffer[];
  /** The arguments that are channels and need an ACL permission. */
  readonly channels?: KeyPositions & { readonly arePatterns?: true };
  /**
   * The keyspace event for each modified key, if it differs from the command's name. If it depends on the arguments,
   * the handler calls `DatasetKeys.notify`. `new`, and `del` for an emptied key, are automatic
   * (`commands/execution/command-events.ts`). Add new names to `EVENTS_OF_CLASS`.
   *
   * Commands with the scope `keys` need none: their events follow from their mutations. Null leaves all events to the
   * handler, although the command has the name of one.
   */
  readonly event?: KeyEvent | null;
  /** Whether a missing key causes the `keymiss` event. By default, keys with the flag `RO` do. */
  readonly keyMiss?: boolean | ((args: readonly Buffer[]) => boolean);
  /** Whether replicas outside of strong keyspaces can run the command on CRDT collections (`records/crdt`). */
  readonly crdt?: boolean;
  /** Whether the command waits until all earlier operations of its connection have an outcome. */
  readonly waitsForAll?: boolean;
  /** Whether the command is a barrier: it waits for earlier commands of its connection, and later ones wait for it. */
  readonly isBarrier?: boolean;
  /** The first log entry version in which strong keyspaces support the command (`log-version.ts`); default 1. */
  readonly logVersion?: number;
  /** Whether this call has an option that keyspaces other than strong ones run only as a transaction. */
  needsTransaction?(args: readonly Buffer[]): boolean;
  /** What differs in log entries before version 3, which follow Redis 7.0. */
  readonly formerly?: {
    readonly arity?: number;
    readonly isNoScript?: true;
    /** Despite its `logVersion` the command existed, and ran only on the client's node. */
    readonly isLocal?: true;
  };
}

/** The results of `countedKeyIndexes` for few keys, by the index of `numkeys` and its value. */
const FEW_KEYS = Array.from({ length: 4 }, (_, countAt) =>
  Array.from({ length: 32 }, (_, count) => indexesAfter(countAt, count)),
);

function indexesAfter(at: number, count: number, step = 1): readonly number[] {
  return keyIndexes({ first: at + 1, last: at + step * count, step }, Number.POSITIVE_INFINITY);
}

/** The indexes of the keys after a `numkeys` argument; empty if `numkeys` is invalid. */
export function countedKeyIndexes(args: readonly Buffer[], countAt: number, step = 1): readonly number[] {
  const count = parseInteger(args[countAt]!) ?? 0;
  if (count <= 0 || countAt + step * count >= args.length) return [];
  return (step === 1 ? FEW_KEYS[countAt]?.[count] : undefined) ?? indexesAfter(countAt, count, step);
}

export function keyIndexes({ first, last, step }: KeyPositions, argumentCount: number): number[] {
  const indexes: number[] = [];
  if (first === 0) return indexes;
  const end = last < 0 ? argumentCount + last : last;
  for (let i = first; i <= end && i < argumentCount; i += step) indexes.push(i);
  return indexes;
}

/** A command in the table, without its handler: what ACL rules and `COMMAND` need. */
export interface CommandSpec {
  readonly definition: Description & { readonly scope: string };
  readonly id: number;
  readonly fullName: string;
  /** The number of arguments, including the name; −n means at least n. */
  readonly arity: number;
  readonly keys: KeyPositions;
  readonly usesKeyspace: boolean;
  readonly allowsUnauthenticated: boolean;
  readonly subcommands: { readonly all: readonly CommandSpec[] } | undefined;
  has(flag: CommandFlag): boolean;
  acceptsArgumentCount(argumentCount: number): boolean;
  keyIndexes(args: readonly Buffer[]): readonly number[];
  keyFlags(args: readonly Buffer[], index: number): readonly string[];
}

/** The lookups of `CommandTable` that ACL rules need. */
export interface CommandCatalog {
  readonly withSubcommands: readonly CommandSpec[];
  lookupCall(args: readonly Uint8Array[]): CommandSpec | undefined;
  lookupFullName(name: Buffer): CommandSpec | undefined;
}
