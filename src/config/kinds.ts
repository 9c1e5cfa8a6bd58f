import { z } from 'zod';
import { IDENTIFIER, IDENTIFIER_RULE } from '../lib/identifier.ts';
import type { BusAddress } from '../lib/ports/outbox.ts';
import { parseDuration, parseSize } from '../lib/units.ts';
import { EVICTION_POLICIES } from '../protocol/redis/eviction-policy.ts';
import { parseEventSelection } from '../protocol/redis/keyspace-event-flags.ts';
import { parseAddress, parseHost, parsePort } from './address.ts';

/**
 * The type of a setting's value. Flags and variables supply text, and the file text, numbers or booleans; every kind
 * accepts all of them. `allowed` describes the kind in `--help`, in the default file and in errors.
 */
export interface Kind {
  /** Completes the sentence "expected …", as in "a port from 1 to 65535". */
  readonly allowed: string;
  /** The value in `--help`, as in `--port <port>`. */
  readonly placeholder: string;
  /** In a redis.conf, a path is relative to `dir`. */
  readonly isPath?: boolean;
}

/** A schema that parses a value from any source into a `T`. */
export type KindSchema<T> = z.ZodPipe<z.ZodUnknown, z.ZodTransform<T, unknown>>;

/** The description of each schema that is created here. */
export const kinds = z.registry<Kind>();

function kind<T>(allowed: string, placeholder: string, parse: (input: unknown) => T | undefined, isPath = false) {
  const schema = z.unknown().transform((input, context): T => {
    const value = parse(input);
    if (value !== undefined) return value;
    context.addIssue({ code: 'custom', message: allowed });
    return z.NEVER;
  });
  return schema.register(kinds, { allowed, placeholder, isPath });
}

/** The text of a scalar, so that `6379` and `"6379"` are equal; undefined for anything else. */
function scalar(input: unknown): string | undefined {
  return typeof input === 'string' ? input.trim() : typeof input === 'number' ? String(input) : undefined;
}

function scalarKind<T>(allowed: string, placeholder: string, parse: (text: string) => T | undefined) {
  return kind(allowed, placeholder, input => {
    const text = scalar(input);
    return text === undefined ? undefined : parse(text);
  });
}

/** Text that matches a pattern. YAML numbers are rejected, because they have lost any leading zeros. */
export function text(allowed: string, pattern: RegExp, isPath = false) {
  return kind(allowed, 'text', input => (typeof input === 'string' && pattern.test(input) ? input : undefined), isPath);
}

/** A node, zone or keyspace name. */
export function identifier() {
  return text(IDENTIFIER_RULE, IDENTIFIER);
}

/** A password: any text of 1 to 512 characters. Never printed. */
export function secret() {
  return text('1 to 512 characters, quoted if they are all digits', /^[\s\S]{1,512}$/);
}

/** Classes of keyspace events, as Redis names them. */
export function eventSelection() {
  const allowed = 'letters of KEg$lshzxetdmnA, such as Ex';
  return kind(allowed, 'letters', input => (typeof input === 'string' ? parseEventSelection(input) : undefined));
}

/** A number, or an ascending range such as `3-15`. */
export function range(max: number) {
  return scalarKind(`a number from 0 to ${max}, or a range such as 3-${max}`, 'range', text => {
    const [, from, to = from] = /^(\d+)(?:\s*-\s*(\d+))?$/.exec(text) ?? [];
    const [first, last] = [Number(from), Number(to)];
    return first <= last && last <= max ? { first, last } : undefined;
  });
}

export function host() {
  return scalarKind('an IP address or a host name', 'host', parseHost);
}

/** 0 stands for any free port. */
export function port() {
  return scalarKind('a port from 0 to 65535', 'port', parsePort);
}

/** A port, or `none` for not listening. */
export function portOrNone() {
  return scalarKind('a port from 0 to 65535, or none', 'port', (value): number | 'none' | undefined =>
    value === 'none' ? value : parsePort(value),
  );
}

const MAX_PORTS = 8;

/** A list of ports, one text with commas between them, or `none`. */
export function ports() {
  return kind(
    `up to ${MAX_PORTS} ports separated by commas, or none`,
    'port,…',
    (input): readonly number[] | undefined => {
      if (input === 'none') return [];
      const items: readonly unknown[] = Array.isArray(input) ? input : (scalar(input) ?? '').split(',');
      const parsed = items.map(item => parsePort(scalar(item) ?? ''));
      return parsed.length <= MAX_PORTS && parsed.every(each => each !== undefined) ? parsed : undefined;
    },
  );
}

/** An integer from `min` to `max`. */
export function count(min: number, max: number) {
  return scalarKind(`a whole number from ${min} to ${max}`, 'n', value => {
    const number = /^\d{1,10}$/.test(value) ? Number(value) : -1;
    return number >= min && number <= max ? number : undefined;
  });
}

/** A limit, for which anything above `max` is as good as `max`. */
export function limit(min: number, max: number) {
  return scalarKind(`a whole number from ${min}`, 'n', value =>
    /^\d{1,20}$/.test(value) && Number(value) >= min ? Math.min(Number(value), max) : undefined,
  );
}

/** A number from `min` to `max`. */
export function ratio(min: number, max: number) {
  return scalarKind(`a number from ${min} to ${max}`, 'x', value => {
    const number = /^\d+(\.\d+)?$/.test(value) ? Number(value) : Number.NaN;
    return number >= min && number <= max ? number : undefined;
  });
}

/** The system truncates a longer path, so the socket would be created elsewhere. */
export function socketPath() {
  const parse = (input: unknown) =>
    typeof input === 'string' && /^[^\0]+$/.test(input) && Buffer.byteLength(input) <= 103 ? input : undefined;
  return kind('a path of at most 103 bytes', 'path', parse, true);
}

export function path() {
  return text('a path', /^[^\0]{1,4096}$/, true);
}

/** Permission bits in octal. A YAML number is read by its digits. The result keeps them as text. */
export function fileMode() {
  return scalarKind('octal permissions such as 770', 'mode', value => /^0*([0-7]{1,3})$/.exec(value)?.[1]);
}

/** A number of bytes between two sizes such as `1mb`, inclusive. With `orZero` also 0. */
export function size(min: string, max: string, orZero = false) {
  const [low, high] = [parseSize(min)!, parseSize(max)!];
  return scalarKind(`a size from ${min} to ${max}${orZero ? ', or 0' : ''}`, 'size', value => {
    const bytes = parseSize(value);
    if (bytes === undefined || (bytes === 0 && orZero)) return bytes;
    return bytes >= low && bytes <= high ? bytes : undefined;
  });
}

/** Milliseconds between two durations such as `500ms`, inclusive. With `orZero` also 0. */
export function duration(min: string, max: string, orZero = false) {
  const [low, high] = [parseDuration(min)!, parseDuration(max)!];
  return scalarKind(`a duration from ${min} to ${max}${orZero ? ', or 0' : ''}`, 'duration', value => {
    const ms = parseDuration(value);
    if (ms === undefined || (ms === 0 && orZero)) return ms;
    return ms >= low && ms <= high ? ms : undefined;
  });
}

export function choice<const T extends string>(...words: readonly T[]) {
  return scalarKind(oneOf(words), words.join('|'), value => words.find(word => word === value));
}

/** One of these names, in any letter case. */
export function keyword<const T extends string>(...names: readonly T[]) {
  return scalarKind(oneOf(names), 'name', value => names.find(name => name.toUpperCase() === value.toUpperCase()));
}

/** A value of `maxmemory-policy`, in any letter case, as in Redis. */
export function evictionPolicy() {
  return scalarKind(oneOf(EVICTION_POLICIES), 'policy', value =>
    EVICTION_POLICIES.find(word => word === value.toLowerCase()),
  );
}

function oneOf(words: readonly string[]): string {
  return words.length === 1 ? words[0]! : `${words.slice(0, -1).join(', ')} or ${words.at(-1)}`;
}

/** `yes` or `no`, and in the file also `true` or `false`. */
export function toggle() {
  return kind('yes or no', 'yes|no', parseToggle);
}

function parseToggle(input: unknown): boolean | undefined {
  if (input === true || input === 'yes' || input === 'true') return true;
  if (input === false || input === 'no' || input === 'false') return false;
  return undefined;
}

/** Whether a TLS feature is required, disabled, or up to the peer. */
export type Requirement = 'yes' | 'no' | 'optional';

/** Like `toggle`, but also accepts `optional`. */
export function requirement() {
  return kind('yes, no or optional', 'yes|no|optional', (input): Requirement | undefined => {
    const isOn = parseToggle(input);
    if (isOn !== undefined) return isOn ? 'yes' : 'no';
    return input === 'optional' ? input : undefined;
  });
}

/** TLS versions in any order and case, as in Redis. The result lists the older one first. */
export function tlsVersions() {
  return scalarKind('TLSv1.2, TLSv1.3, or both with a space between them', 'versions', value => {
    if (!/^TLSv1\.[23]( +TLSv1\.[23])?$/i.test(value)) return undefined;
    return ['TLSv1.2', 'TLSv1.3'].filter(version => value.includes(version.slice(-3))).join(' ');
  });
}

export function cipherList() {
  return text("OpenSSL's names of ciphers, separated by colons", /^[\x20-\x7e]{1,4096}$/);
}

/** An integer from 1 to `max`, or one of the keywords. */
export function countOr<const T extends string>(max: number, ...words: readonly T[]) {
  const allowed = `a whole number from 1 to ${max}, or ${oneOf(words)}`;
  return scalarKind(allowed, `n|${words.join('|')}`, (value): number | T | undefined => {
    const word = words.find(one => one === value);
    if (word !== undefined) return word;
    const number = /^\d{1,3}$/.test(value) ? Number(value) : 0;
    return number >= 1 && number <= max ? number : undefined;
  });
}

const MAX_ADDRESSES = 256;

/** A list of addresses, or one text with commas between them. */
export function addresses() {
  const allowed = `host:busport such as 10.0.0.1:16379, or up to ${MAX_ADDRESSES} of them separated by commas`;
  return kind(allowed, 'host:busport,…', (input): readonly BusAddress[] | undefined => {
    const items = typeof input === 'string' ? input.split(',').filter(item => item.trim() !== '') : input;
    if (!Array.isArray(items) || items.length > MAX_ADDRESSES) return undefined;
    const parsed = items.map(item => (typeof item === 'string' ? parseAddress(item.trim()) : undefined));
    return parsed.every(address => address !== undefined) ? parsed : undefined;
  });
}
