import type { Steps } from '../../lib/steps.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { type Codec, CompactList, NUMBERS, type Sequence } from '../../types/dataset/compact-list.ts';
import { type Meter, VALUE_UNITS } from '../../types/dataset/meter.ts';
import { Document } from '../../types/json/document.ts';
import { type Edits, newEdits } from '../../types/json/edits.ts';
import { parsePath } from '../../types/json/path/parse-path.ts';
import { select } from '../../types/json/path/select.ts';
import type { Path } from '../../types/json/path/syntax.ts';
import type { ChunkedText } from '../../types/json/text/chunked-text.ts';
import type { JsonKind, JsonNode } from '../../types/json/text/json-node.ts';
import { FIRST_ARGUMENT } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';

const DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  group: 'json',
  since: '8.0.0',
  complexity: 'O(N) where N is the size of the values that the path visits',
  logVersion: SINCE.modules,
} as const;

export const JSON_READ = { ...DEFAULTS, flags: ['readonly'], keyFlags: ['RO', 'access'] } as const;
export const JSON_WRITE = { ...DEFAULTS, flags: ['write', 'denyoom'], keyFlags: ['RW', 'access', 'update'] } as const;
/** For commands that free memory. */
export const JSON_REMOVE = { ...JSON_WRITE, flags: ['write'] } as const;

export const NO_KEY = "ERR could not perform this operation on a key that doesn't exist";
export const NO_PATH = 'ERR Path does not exist';

export function wrongKind(expected: JsonKind): string {
  return `WRONGTYPE wrong type of path value - expected ${expected}`;
}

const MAX_CACHED_PATHS = 256;
const MAX_CACHED_PATH_BYTES = 128;
const CACHED_PATHS = new Map<string, Path>();

/** `parsePath` with a cache. Replicas differ in what they have cached, so a hit is charged like a miss. */
export function pathIn(argument: Buffer | undefined, meter: Meter): Path {
  meter.spendLinear(VALUE_UNITS * (argument?.length ?? 0));
  if (argument === undefined || argument.length > MAX_CACHED_PATH_BYTES) return parsePath(argument);
  const text = argument.toString('latin1');
  if (!CACHED_PATHS.has(text)) {
    if (CACHED_PATHS.size === MAX_CACHED_PATHS) CACHED_PATHS.clear();
    CACHED_PATHS.set(text, parsePath(argument));
  }
  return CACHED_PATHS.get(text)!;
}

/** Writes the result for one value. It may return steps, if the result is long. */
export type WriteResult<T> = (result: T) => Steps<void> | void;

/** A command that reports on each value that its path selects, or on the first one of a legacy path. */
export interface Inspection {
  /** Values of other kinds have a null result, or cause this error with a legacy path. */
  readonly only?: { readonly kind: JsonKind; readonly error: string };
  /** The error if the key is missing; undefined for a null reply. */
  readonly noKey: (path: Path) => string | undefined;
  /** The error if a legacy path selects nothing; undefined for a null reply. */
  readonly noMatch: string | undefined;
  readonly write: WriteResult<JsonNode>;
}

/** Runs an inspection on the arguments `key [path]`. */
export function* inspect(
  { args, keys, reply }: Pick<DatasetContext, 'args' | 'keys' | 'reply'>,
  meter: Meter,
  { only, noKey, noMatch, write }: Inspection,
): Steps<void> {
  const path = pathIn(args[2], meter);
  const document = new Document(keys, args[1]!, meter);
  if (!document.exists) return replyAbsent(reply, noKey(path));
  const nodes = yield* select(document.root, path.segments);
  if (!path.isLegacy) reply.array(nodes.length);
  else if (nodes.length === 0) return replyAbsent(reply, noMatch);
  for (const node of path.isLegacy ? [nodes.at(0)!] : nodes) {
    if (only === undefined || node.kind === only.kind) yield* write(node) ?? [];
    else replyAbsent(reply, path.isLegacy ? only.error : undefined);
    if (meter.spend(VALUE_UNITS)) yield;
  }
}

function replyAbsent(reply: ReplyWriter, error: string | undefined): void {
  if (error !== undefined) throw new CommandError(error);
  reply.nullBulk();
}

/** A command that changes each value of one kind that its path selects. */
export interface Update<T> {
  readonly path: Path;
  readonly kind: keyof typeof NOT_OF_KIND;
  /** Adds the edits for one value. @returns its result, if it has one. */
  change(node: JsonNode, edits: Edits): T | undefined;
  codecFor(text: ChunkedText): Codec<T>;
  /** @param results undefined for each value of another kind. For a legacy path, only that of the last value of this kind. */
  reply(results: Sequence<T | undefined>): Steps<void>;
}

/** Redis's wording. */
const NOT_OF_KIND = {
  array: 'not an array',
  boolean: 'not a bool',
  number: 'does not contains a number',
  string: 'not a string',
} as const;

/** Runs an update on the key in the first argument. */
export function* update<T>(
  { args, keys }: DatasetContext,
  meter: Meter,
  { path, kind, change, codecFor, reply }: Update<T>,
): Steps<void> {
  const document = new Document(keys, args[1]!, meter);
  if (!document.exists) throw new CommandError(NO_KEY);
  const edits = newEdits(meter);
  const { root } = document;
  const all = new CompactList(optional(codecFor(root.text)), meter.memory);
  const last: (T | undefined)[] = [];
  for (const node of yield* select(root, path.segments)) {
    const isOfKind = node.kind === kind;
    const result = isOfKind ? change(node, edits) : undefined;
    if (!path.isLegacy) all.push(result);
    else if (isOfKind) last[0] = result;
    if (meter.spend(2 * VALUE_UNITS)) yield;
  }
  if (path.isLegacy && last.length === 0) throw new CommandError(`${NO_PATH} or ${NOT_OF_KIND[kind]}`);
  yield* document.edit(edits);
  // The reply is metered and can fail, so it precedes the change.
  yield* reply(path.isLegacy ? last : all);
  document.save();
}

function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    write(out, item) {
      out.u8(item === undefined ? 0 : 1);
      if (item !== undefined) codec.write(out, item);
    },
    read: input => (input.u8() === 0 ? undefined : codec.read(input)),
  };
}

/** The usual reply of an update: an array of all results, or the last one for a legacy path. */
export function eachResult<T>(
  reply: ReplyWriter,
  meter: Meter,
  isLegacy: boolean,
  write: WriteResult<T>,
): (results: Sequence<T | undefined>) => Steps<void> {
  return function* (results) {
    if (!isLegacy) reply.array(results.length);
    for (const result of results) {
      if (result === undefined) reply.nullBulk();
      else yield* write(result) ?? [];
      if (meter.spendLinear(VALUE_UNITS)) yield;
    }
  };
}

/** An update whose results are new lengths. */
export function updateLengths(
  context: DatasetContext,
  meter: Meter,
  how: Omit<Update<number>, 'codecFor' | 'reply'>,
): Steps<void> {
  const reply = eachResult<number>(context.reply, meter, how.path.isLegacy, length => context.reply.integer(length));
  return update(context, meter, { ...how, codecFor: () => NUMBERS, reply });
}
