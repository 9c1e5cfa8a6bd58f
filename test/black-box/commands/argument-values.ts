import type { UsageArgument } from '../../../src/commands/syntax/argument-syntax.ts';
import { argumentsNamed } from '../../compatibility/odd-arguments.ts';
import type { Rng } from '../rng.ts';
import { bytesOfLength, sizeUpTo } from '../sizes.ts';
import type { Key, KeyPool } from './key-pool.ts';

/** The command and key for which an argument is generated. */
export interface Subject {
  readonly rng: Rng;
  readonly pool: KeyPool;
  /** The command's full name, in lower case. */
  readonly command: string;
  /** Its first key. */
  readonly key: Key;
}

type Draw = (subject: Subject) => string | number;

/** Far enough that no key expires during a round. Short TTLs are tested in a separate step. */
const seconds = ({ rng }: Subject): number => rng.between(100_000, 100_000_000);
const YEAR_2100_SECONDS = 4_102_444_800;

/** The same index always gives the same member, so that commands hit the members of earlier ones. */
export function memberAt({ isNumeric, memberBytes }: Key, index: number): string {
  return isNumeric ? `${index}` : `m${index}`.padEnd(index % 3 === 0 ? 0 : memberBytes, `.${index}`);
}

const member: Draw = ({ rng, key }) => memberAt(key, rng.between(0, key.cardinality));

const value: Draw = ({ rng, key }) => {
  if (key.isNumeric) return rng.between(-1000, 1000);
  return bytesOfLength(rng, rng.chance(0.6) ? key.valueBytes : sizeUpTo(rng, key.valueBytes + 1) - 1);
};

/** Quarters are exact in binary and in decimal, so that rounding cannot differ. */
const score: Draw = ({ rng, key }) => (key.kind === 'lex' ? 0 : rng.between(-400, 400) / 4);

const count: Draw = ({ rng, key }) => sizeUpTo(rng, key.cardinality + 2);

const position: Draw = ({ rng, key }) => {
  const distance = sizeUpTo(rng, key.kind === 'string' ? key.valueBytes : key.cardinality);
  return rng.chance(0.6) ? distance - 1 : -distance;
};

const entryId: Draw = ({ rng, key: { entryIds } }) => entryIds.at(-rng.logUniform(entryIds.length)) ?? '1-1';

const idle: Draw = ({ rng }) => (rng.chance(0.9) ? 0 : 100_000_000_000);

const among =
  (...choices: readonly (string | number | Draw)[]): Draw =>
  subject => {
    const choice = subject.rng.pick(choices);
    return typeof choice === 'function' ? choice(subject) : choice;
  };

/** One end of a range of scores or members. */
function bound(lexLimit: string, scoreLimit: string): Draw {
  return subject => {
    const { rng, command, key } = subject;
    const isLex = command.includes('lex') || (/^zrange(?:store)?$/.test(command) && key.kind === 'lex');
    if (rng.chance(0.3)) return isLex ? lexLimit : scoreLimit;
    return isLex ? rng.pick(['[', '(']) + member(subject) : rng.pick(['', '(']) + score(subject);
  };
}

/** Value generators, by argument name in a command's syntax. */
const BY_NAME: Readonly<Record<string, Draw>> = {
  value,
  message: value,
  member,
  member1: member,
  member2: member,
  field: member,
  pivot: member,
  element: among(member, value),
  score,
  increment: subject =>
    /float|^z/.test(subject.command) ? score(subject) : subject.rng.between(-1_000_000, 1_000_000),
  weight: among(1, 2, 3, 0.5),
  min: bound('-', '-inf'),
  max: bound('+', '+inf'),
  count: subject => (/rand|lrem/.test(subject.command) && subject.rng.chance(0.3) ? -count(subject) : count(subject)),
  start: subject => (subject.key.kind === 'stream' ? among('-', entryId) : among(0, position))(subject),
  end: subject => (subject.key.kind === 'stream' ? among('+', entryId) : among(-1, position))(subject),
  stop: among(-1, position),
  index: position,
  rank: among(1, 2, -1, -2),
  offset: subject => Math.abs(Number(position(subject))),
  'bit-offset': ({ rng, key }) => sizeUpTo(rng, 8 * key.valueBytes) - 1,
  bit: among(0, 1),
  encoding: among('u1', 'i5', 'u8', 'i16', 'u32', 'u63', 'i64'),
  operation: among('AND', 'OR', 'XOR', 'NOT'),
  longitude: ({ rng }) => rng.between(0, 20_000_000) / 1e6,
  latitude: ({ rng }) => rng.between(40_000_000, 60_000_000) / 1e6,
  radius: ({ rng }) => rng.logUniform(3000),
  width: ({ rng }) => rng.logUniform(3000),
  height: ({ rng }) => rng.logUniform(3000),
  seconds,
  milliseconds: subject => seconds(subject) * 1000,
  ttl: among(0, subject => seconds(subject) * 1000),
  'unix-time-seconds': subject => YEAR_2100_SECONDS + seconds(subject),
  'unix-time-milliseconds': subject => (YEAR_2100_SECONDS + seconds(subject)) * 1000 + 1,
  timeout: among(0.001, 0.01),
  'block-ms': among(1, 10),
  cursor: among(0),
  type: among('string', 'hash', 'zset', 'stream'),
  pattern: ({ rng, pool, command }) =>
    /^(?:keys|scan)$/.test(command)
      ? pool.prefix + rng.pick(['*', '*1*', '[hl]*'])
      : rng.pick(command.startsWith('sort') ? ['#', `${pool.prefix}none:*`] : ['*', 'm1*', '*[0-4]']),
  'serialized-value': ({ pool, key }) => pool.payloads.get(key.kind) ?? 'none',
  channel: ({ rng }) => `channel:${rng.logUniform(100_000)}`,
  shardchannel: ({ rng }) => `channel:${rng.logUniform(100_000)}`,
  id: entryId,
  'new-id': among('*'),
  'last-id': among('$', '0', entryId),
  'unread-id': among('>', '>', '>', '0'),
  max_deleted_entry_id: entryId,
  // What `~` removes depends on how Redis has packed the entries since the stream began, which no reply shows.
  exactness: among('='),
  group: among('g', 'g', 'g', 'h'),
  groupname: among('g', 'g', 'g', 'h'),
  consumer: among('ann', 'bob'),
  consumername: among('ann', 'bob', 'eve'),
  'min-idle-time': idle,
  ms: among(0),
};

const COUNTS = ['limit', 'len', 'num-matches', 'decrement', 'amount', 'entries_added', 'entries_read'];

/** A value for an argument that is not a key. An unknown name gets one by its type. */
export function drawArgument({ name, type }: UsageArgument, subject: Subject): string {
  const draw = BY_NAME[name] ?? (type === 'integer' || COUNTS.includes(name) ? count : undefined);
  return draw === undefined ? subject.rng.pick(argumentsNamed(name)) : String(draw(subject));
}

export function drawNamed(name: string, subject: Subject): string {
  return drawArgument({ name, type: 'string' }, subject);
}
