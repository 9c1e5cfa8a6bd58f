import { assert } from '../../lib/assert.ts';
import { sum } from '../../lib/sum.ts';

/** An argument as `COMMAND DOCS` describes it. */
export interface UsageArgument {
  readonly name: string;
  readonly type: 'key' | 'pattern' | 'string' | 'integer' | 'double' | 'unix-time' | 'pure-token' | 'oneof' | 'block';
  /** The keyword before the argument; for a `pure-token`, the keyword itself. */
  readonly token?: string;
  readonly isOptional?: boolean;
  readonly isMultiple?: boolean;
  /** The choices of `oneof`, and the sequence of `block`. */
  readonly parts?: readonly UsageArgument[];
}

/** Argument names by type. */
const KEYS = ['key', 'key1', 'key2', 'newkey', 'source', 'sourcekey', 'destination', 'destkey', 'src', 'dst'];

const INTEGERS = [
  'seconds',
  'milliseconds',
  'index',
  'slot',
  'client-id',
  'protover',
  'db',
  'numkeys',
  'numfields',
  'cursor',
  'count',
  'numlocal',
  'numreplicas',
  'timeout',
  'limit',
  'rank',
  'num-matches',
  'len',
  'offset',
  'bit',
];

const DOUBLES = ['longitude', 'latitude', 'radius', 'width', 'height'];

/**
 * Parses the usage of a command, written as in a manual:
 *
 *     key value [NX|XX] [EX seconds|KEEPTTL]    capitals are keywords, [] is optional, | separates choices
 *     (key value)...                            () groups, and ... repeats
 */
export function parseUsage(usage: string): readonly UsageArgument[] {
  const tokens = usage.match(/\.\.\.|[[\]()|]|[\w-]+/g) ?? [];
  const parsed = parseSequence(tokens);
  assert(tokens.length === 0, `Cannot parse the usage "${usage}": "${tokens.join(' ')}" is left over`);
  return parsed;
}

/** The arity that a usage implies. @param nameWords 2 for a subcommand, or else 1. */
export function arityOf(usage: string, nameWords: number): number {
  const [least, most] = wordsOf({ name: '', type: 'block', parts: parseUsage(usage) });
  return (least === most ? 1 : -1) * (nameWords + least);
}

/** How many words an argument has at least, and at most. */
function wordsOf({ type, token, isOptional, isMultiple, parts = [] }: UsageArgument): readonly [number, number] {
  const own = Number(token !== undefined) + Number(!['pure-token', 'oneof', 'block'].includes(type));
  const ofParts = parts.map(wordsOf);
  const [leasts, mosts] = [ofParts.map(([least]) => least), ofParts.map(([, most]) => most)];
  const [least, most] = type === 'oneof' ? [Math.min(...leasts), Math.max(...mosts)] : [sum(leasts), sum(mosts)];
  return [isOptional ? 0 : own + least, isMultiple ? Number.POSITIVE_INFINITY : own + most];
}

// The parsers below consume tokens from the front of the list.

function parseSequence(tokens: string[]): UsageArgument[] {
  const parsed: UsageArgument[] = [];
  while (tokens.length > 0 && !/[\])|]/.test(tokens[0]!)) {
    const argument = parseArgument(tokens);
    const isMultiple = tokens[0] === '...';
    if (isMultiple) tokens.shift();
    parsed.push(isMultiple ? { ...argument, isMultiple } : argument);
  }
  return parsed;
}

function parseArgument(tokens: string[]): UsageArgument {
  const token = tokens.shift()!;
  if (token === '[') return { ...parseGroup(tokens, ']'), isOptional: true };
  if (token === '(') return parseGroup(tokens, ')');
  if (token === token.toLowerCase()) return { name: token, type: typeOf(token) };
  const hasValue = tokens[0] === '(' || /^[a-z]/.test(tokens[0] ?? '');
  return hasValue ? { ...parseArgument(tokens), token } : { name: token.toLowerCase(), type: 'pure-token', token };
}

function parseGroup(tokens: string[], end: ']' | ')'): UsageArgument {
  const choices = [joined('block', parseSequence(tokens))];
  while (tokens[0] === '|') {
    tokens.shift();
    choices.push(joined('block', parseSequence(tokens)));
  }
  assert(tokens.shift() === end, `Cannot parse a usage: ${end} is missing`);
  return joined('oneof', choices);
}

function joined(type: 'oneof' | 'block', parts: readonly UsageArgument[]): UsageArgument {
  if (parts.length === 1) return parts[0]!;
  return { name: parts.map(({ name }) => name).join('_'), type, parts };
}

function typeOf(name: string): UsageArgument['type'] {
  if (KEYS.includes(name)) return 'key';
  if (name === 'pattern') return name;
  if (name.startsWith('unix-time')) return 'unix-time';
  if (DOUBLES.includes(name)) return 'double';
  return INTEGERS.includes(name) ? 'integer' : 'string';
}
