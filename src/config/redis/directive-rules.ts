// The building blocks of the table in `directives.ts`.

import { parseSize } from '../../lib/units.ts';
import { type NumberRange, REDIS_TUNING, type TuningSetting } from '../../protocol/redis/tuning-settings.ts';
import type { InRedis } from '../setting.ts';
import type { Directive } from './directive-syntax.ts';
import type { Translation } from './translation.ts';

/** Applies a directive. @returns what was expected, if its arguments are invalid. */
export type Rule = (directive: Directive, to: Translation) => string | undefined;

/** A rule for a directive with exactly one value. */
export function single(apply: (value: string, to: Translation, directive: Directive) => string | undefined): Rule {
  return (directive, to) => (directive.args.length === 1 ? apply(directive.args[0]!, to, directive) : 'one value');
}

/** What a value must be, and its parser, which returns undefined for anything else. */
type Syntax<T> = readonly [expected: string, parse: (value: string) => T | undefined];

export const ANY_TEXT: Syntax<string> = ['text', value => value];
export const FILE_NAME: Syntax<string> = ['a name without a directory', value => /^[^/\0]+$/.exec(value)?.[0]];
export const YES_OR_NO: Syntax<boolean> = [
  'yes or no',
  value => (/^(yes|no)$/i.test(value) ? /^y/i.test(value) : undefined),
];

/** Stores the value in a field of the translation. */
export function field<Part, Name extends keyof Part>(
  partOf: (to: Translation) => Part,
  name: Name,
  [expected, parse]: Syntax<Part[Name]>,
): Rule {
  return single((text, to) => {
    const value = parse(text);
    if (value !== undefined) partOf(to)[name] = value;
    return value === undefined ? expected : undefined;
  });
}

/** Passes the value to a setting of Coterie, whose schema validates it. An empty value restores the default. */
export function setting(name: string, { keywords, zeroIsDefault, clampedTo }: InRedis = {}): Rule {
  return single((text, to, directive) => {
    if (clampedTo !== undefined) {
      const isAbove = (parseSize(text) ?? 0) > parseSize(clampedTo)!;
      to.warnIf(isAbove, directive, `limited to ${clampedTo}`);
      to.set(name, isAbove ? clampedTo : text, directive);
    } else if (text === '' || (zeroIsDefault && text === '0')) to.set(name, undefined, directive);
    else to.set(name, keywords ? (ownKeyword(keywords, text) ?? text.toLowerCase()) : text, directive);
    return undefined;
  });
}

export function ownKeyword(keywords: Readonly<Record<string, string>>, text: string): string | undefined {
  return new Map(Object.entries(keywords)).get(text.toLowerCase());
}

/** Keeps the value, which the node reads under the directive's name. */
export function stored({ parse }: TuningSetting): Rule {
  return ({ name, args }, { values }) => {
    const value = parse(args.join(' '));
    return typeof value === 'string' ? void values.set(name, value) : `a valid value: ${value.reason}`;
  };
}

/** Keeps the value if it is a setting of `REDIS_TUNING`. */
export const tunable: Rule = ({ name, args }, { tunables }) => {
  const value = REDIS_TUNING.get(name)?.parse(args.join(' '));
  if (typeof value === 'object') return `a valid value: ${value.reason}`;
  if (value !== undefined) tunables.set(name, value);
  return undefined;
};

export function runtimeNumber({ min, max = Number.MAX_SAFE_INTEGER }: NumberRange): Rule {
  return single((value, to, { name }) => {
    if (!/^-?\d+$/.test(value) || Number(value) < min) return `a whole number from ${min}`;
    to.tunables.set(name, String(Math.min(Number(value), max)));
    if (Number(value) > max) to.objections.set(name, { isFatal: false, text: `${name} is limited to ${max}` });
    return undefined;
  });
}

/** Accepts a directive without effect, and keeps the value if `CONFIG GET` shows it. */
export const ignore: Rule = (directive, to) => {
  if (directive.args.length === 0) return 'a value';
  to.ignored.add(directive.name);
  return tunable(directive, to);
};

/** A directive that would mislead if it were ignored. */
export interface Unsupported {
  readonly names: readonly string[];
  /** Matches the values that request nothing beyond what Coterie does. */
  readonly harmless?: RegExp | undefined;
  /** Whether the server refuses to start. Otherwise it logs a warning. */
  readonly isFatal: boolean;
  /** The consequence, or what to do instead. */
  readonly advice: string;
  /** The value in `CONFIG GET`, if any. Coterie behaves as Redis does with it. */
  readonly shown?: string | undefined;
}

export function objectTo({ harmless, isFatal, advice }: Unsupported): Rule {
  return ({ name, args, origin }, to) => {
    if (harmless?.test(args.join(' ').toLowerCase())) to.objections.delete(name);
    else to.objections.set(name, { isFatal, text: `${origin}: ${advice}` });
    return undefined;
  };
}
