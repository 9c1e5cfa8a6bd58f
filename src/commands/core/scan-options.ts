import { NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger, parseUint64 } from '../../protocol/resp/int64.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../syntax/errors.ts';
import { type MatchBudget, matchesKeyPattern } from '../syntax/glob.ts';
import { writeData } from '../syntax/reply-map.ts';
import type { DatasetContext, KeyspaceAccess } from './context.ts';

/** Shared by `SCAN`, `HSCAN`, `SSCAN` and `ZSCAN`. */

export const INVALID_CURSOR = 'ERR invalid cursor';
export const TOO_SLOW = 'ERR the pattern takes too long to match: use fewer wildcards';

/** The upper limit of `COUNT`. */
const MAX_SCANNED = 10_000;
const DEFAULT_COUNT = 10;

/**
 * The budget for matching one page of names: about 40 ms, and from log version 3 on also an allowance for each byte. So
 * only a pattern that backtracks exceeds it, however long the names are.
 */
const MATCH_STEPS = 2_000_000;
const MATCH_STEPS_PER_BYTE = 8;

/** With `MATCH`, a page of a collection ends at this size. Only a single larger name gets a larger budget, up to 0.4 s. */
const PAGE_BYTES = 256 << 10;
const MAX_MATCH_STEPS = 32_000_000;

const MAX_CURSOR_BYTES = 64;

export interface ScanOptions {
  /** Undefined for a pattern that matches everything. */
  readonly pattern: string | undefined;
  readonly count: number;
  readonly type: Buffer | undefined;
  readonly noValues?: true;
}

/** An unsigned 64-bit integer, as in Redis. Any value is a valid position, even if no scan has returned it. */
export function parseCursor(argument: Buffer): number | undefined {
  // Redis reads it as a C string, up to a NUL.
  const [text] = argument.toString('latin1', 0, MAX_CURSOR_BYTES).split('\0', 1);
  return argument.length > MAX_CURSOR_BYTES ? undefined : parseUint64(text!);
}

/** Parses the arguments after the cursor. @param extra the command's own option. @returns the options or an error. */
export function parseScanOptions(args: readonly Buffer[], extra?: 'type' | 'novalues'): ScanOptions | string {
  let options: ScanOptions = { pattern: undefined, count: DEFAULT_COUNT, type: undefined };
  for (let i = 0; i < args.length; i++) {
    const option = args[i]!;
    if (extra === 'novalues' && isKeyword(option, extra)) {
      options = { ...options, noValues: true };
      continue;
    }
    const value = args[++i];
    if (value === undefined) return SYNTAX_ERROR;
    if (isKeyword(option, 'match')) options = { ...options, pattern: patternOf(value) };
    else if (isKeyword(option, 'type') && extra === 'type') options = { ...options, type: value };
    else if (isKeyword(option, 'count')) {
      const count = parseInteger(value);
      if (count === undefined) return NOT_AN_INTEGER;
      if (count < 1) return SYNTAX_ERROR;
      options = { ...options, count: Math.min(count, MAX_SCANNED) };
    } else return SYNTAX_ERROR;
  }
  return options;
}

/** Undefined for a pattern that matches everything. */
export function patternOf(argument: Buffer): string | undefined {
  return argument.length === 1 && argument[0] === 0x2a ? undefined : argument.toString('latin1', 0, MATCH_STEPS + 1);
}

/** Filters by a pattern on names. Returns undefined if matching exceeds the budget. */
export function matching<T>(
  found: readonly T[],
  nameOf: (each: T) => Buffer,
  pattern: string | undefined,
  keyspace: Pick<KeyspaceAccess, 'countSteps' | 'logVersion'>,
): readonly T[] | undefined {
  if (pattern === undefined) return found;
  const isOld = hasOldBudget(keyspace);
  const bytes = isOld ? 0 : found.reduce((sum, each) => sum + nameOf(each).length, 0);
  const steps = Math.min(MATCH_STEPS + MATCH_STEPS_PER_BYTE * bytes, MAX_MATCH_STEPS);
  const budget: MatchBudget = { stepsLeft: steps, overchargesClasses: isOld };
  const matched = found.filter(each =>
    matchesKeyPattern(nameOf(each).toString('latin1', 0, steps + 1), pattern, budget),
  );
  keyspace.countSteps(steps - budget.stepsLeft);
  return budget.stepsLeft < 0 ? undefined : matched;
}

function hasOldBudget({ logVersion = NEWEST_VERSION }: Pick<KeyspaceAccess, 'logVersion'>): boolean {
  return logVersion < SINCE.matchBudgetPerByte;
}

/** An element of a scan reply: its name, then its value or score. */
type Scanned = readonly [name: Buffer, ...rest: Buffer[]];

/**
 * `HSCAN`, `SSCAN` and `ZSCAN`: `key cursor [MATCH pattern] [COUNT count]`.
 *
 * @param scan adds the next elements to `found`, and returns the next cursor.
 */
export function scanCollection<C extends { readonly size: number }>(
  { args, reply, keyspace }: DatasetContext,
  open: (key: Buffer) => C,
  scan: (collection: C, cursor: number, count: number, found: Scanned[]) => number,
  extra?: 'novalues',
): void {
  const cursor = parseCursor(args[2]!);
  if (cursor === undefined) return reply.error(INVALID_CURSOR);
  const collection = open(args[1]!);
  // As in Redis, options are not validated for a missing key.
  const options = parseScanOptions(collection.size === 0 ? [] : args.slice(3), extra);
  if (typeof options === 'string') return reply.error(options);
  const found: Scanned[] = [];
  const batch = options.pattern === undefined || hasOldBudget(keyspace) ? options.count : 1;
  let [next, bytes] = [cursor, 0];
  do {
    const first = found.length;
    next = scan(collection, next, batch, found);
    for (const [name] of found.slice(first)) bytes += name.length;
  } while (next !== 0 && found.length < options.count && bytes < PAGE_BYTES);
  const matched = matching(found, ([name]) => name, options.pattern, keyspace);
  if (matched === undefined) return reply.error(TOO_SLOW);
  writeData(reply, [String(next), options.noValues ? matched.map(([name]) => name) : matched.flat()]);
}
