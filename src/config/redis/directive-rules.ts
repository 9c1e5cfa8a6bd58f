// The building blocks of the table in `directives.ts`.

import { parseSize } from '../../lib/units.ts';
import { type NumberRange, REDIS_TUNING, type TuningSetting } from '../../protocol/redis/tuning-settings.ts';
import type { Directive } from './directive-syntax.ts';
import type { Translation } from './translation.ts';

/** Applies a directive. @returns what was expected, if its arguments are invalid. */
export type Rule = (directive: Directive, to: Translation) => string | undefined;

/** A rule for a directive with exactly one value. */
export function single(apply: (value: string, to: Translation, directive: Directive) => string | undefined): Rule {
  return (directive, to) => (directive.args.length === 1 ? apply(directive.args[0]!, to, directive) : 'one value');
}

export function anyText(apply: (value: string, to: Translation) => void): Rule {
  return single((value, to) => void apply(value, to));
}

export function yesOrNo(apply: (isOn: boolean, to: Translation) => void): Rule {
  return single((value, to) =>
    /^(yes|no)$/i.test(value) ? void apply(value.toLowerCase() === 'yes', to) : 'yes or no',
  );
}

/**
 * Passes the value to a setting of Coterie, whose schema validates it. An empty value restores the default.
 *
 * @param name by default the directive's own.
 * @param convert returns undefined for the default.
 */
export function setting(name?: string, convert = (value: string): string | undefined => value): Rule {
  return single(
    (value, to, directive) => void to.set(name ?? directive.name, value === '' ? undefined : convert(value), directive),
  );
}

/** Like `setting`, for keywords, which Redis accepts in any letter case. */
export function keyword(name?: string, synonyms: Readonly<Record<string, string>> = {}): Rule {
  const translated = new Map(Object.entries(synonyms));
  return setting(name, value => translated.get(value.toLowerCase()) ?? value.toLowerCase());
}

/** Like `setting`, where Redis's 0 stands for the default. */
export function unlessZero(name: string): Rule {
  return setting(name, value => (value === '0' ? undefined : value));
}

/** Like `setting`, for a size that Redis allows to be larger than `max`. */
export function sizeUpTo(max: string, name?: string): Rule {
  return single((value, to, directive) => {
    const isAbove = (parseSize(value) ?? 0) > parseSize(max)!;
    to.warnIf(isAbove, directive, `limited to ${max}`);
    to.set(name ?? directive.name, isAbove ? max : value, directive);
    return undefined;
  });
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

export function fileName(name: 'dbfilename' | 'appenddirname' | 'appendfilename'): Rule {
  return single((value, { files }) => {
    if (!/^[^/\0]+$/.test(value)) return 'a name without a directory';
    files[name] = value;
    return undefined;
  });
}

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
  readonly harmless?: RegExp;
  /** Whether the server refuses to start. Otherwise it logs a warning. */
  readonly isFatal: boolean;
  /** The consequence, or what to do instead. */
  readonly advice: string;
}

export function objectTo({ harmless, isFatal, advice }: Unsupported): Rule {
  return ({ name, args, origin }, to) => {
    if (harmless?.test(args.join(' ').toLowerCase())) to.objections.delete(name);
    else to.objections.set(name, { isFatal, text: `${origin}: ${advice}` });
    return undefined;
  };
}
