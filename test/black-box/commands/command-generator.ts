import type { RegisteredCommand } from '../../../src/commands/core/registered-command.ts';
import { parseUsage, type UsageArgument } from '../../../src/commands/syntax/argument-syntax.ts';
import { usageInRedis72 } from '../../compatibility/redis-7.2-usage.ts';
import type { Args } from '../resp.ts';
import { type Rng, times } from '../rng.ts';
import { sizeUpTo } from '../sizes.ts';
import { drawArgument, drawNamed, memberAt, type Subject } from './argument-values.ts';
import { kindsFor, needsItsKind } from './command-table.ts';
import type { Key, KeyPool } from './key-pool.ts';

const TRIM = '(MAXLEN (exactness count)|MINID (exactness id))';
const rangeOf = ({ kind }: Key): string =>
  `(start stop [REV]|min max (BY${kind === 'lex' ? 'LEX' : 'SCORE'}) [LIMIT (offset count)])`;

/** For commands whose own usage has symbols, or one name for arguments of different kinds. */
const USAGES: Readonly<Record<string, string | ((key: Key) => string)>> = {
  'command|getkeys': 'command-name key',
  'command|getkeysandflags': 'command-name key',
  // DB would leave keys in a database that no check reads.
  copy: 'source destination [REPLACE]',
  setbit: 'key bit-offset bit',
  getbit: 'key bit-offset',
  bitfield:
    'key [OVERFLOW (WRAP|SAT|FAIL)] (GET (encoding bit-offset)|SET (encoding bit-offset amount)|INCRBY (encoding bit-offset amount))...',
  bitfield_ro: 'key (GET (encoding bit-offset))...',
  zrange: key => `key ${rangeOf(key)} [WITHSCORES]`,
  zrangestore: key => `dst src ${rangeOf(key)}`,
  xadd: `key [NOMKSTREAM] [${TRIM}] new-id field value [field value]`,
  xtrim: `key ${TRIM}`,
  xread: '[COUNT count] [BLOCK block-ms] STREAMS (key last-id)',
  xreadgroup: 'GROUP (group consumer) [COUNT count] [BLOCK block-ms] [NOACK] STREAMS (key unread-id)',
  xsetid: 'key id [ENTRIESADDED entries_added] [MAXDELETEDID max_deleted_entry_id]',
  'xgroup|create': 'key groupname last-id [MKSTREAM] [ENTRIESREAD entries_read]',
  'xgroup|setid': 'key groupname last-id [ENTRIESREAD entries_read]',
};

const MAX_REPEATS = 5_000;
const MAX_STREAM_FILL = 400;

/** Generates commands from their syntax, with arguments that fit the keys of a pool. */
export class CommandGenerator {
  readonly #rng: Rng;
  readonly #pool: KeyPool;

  constructor(rng: Rng, pool: KeyPool) {
    this.#rng = rng;
    this.#pool = pool;
  }

  keyFor(command: RegisteredCommand): Key {
    const kind = this.#rng.pick(kindsFor(command));
    return this.#pool.pick(!needsItsKind(kind) && this.#rng.chance(0.04) ? 'mixed' : kind);
  }

  /** @param key the command's first key. */
  call(command: RegisteredCommand, key: Key): Args {
    const subject = { rng: this.#rng, pool: this.#pool, command: command.fullName, key };
    const usage = USAGES[command.fullName] ?? usageInRedis72(command.definition);
    const parts = parseUsage(typeof usage === 'string' ? usage : usage(key));
    return [...command.fullName.toUpperCase().split('|'), ...new Call(subject).sequence(parts)];
  }

  /** Commands that bring a key to its full size. */
  fill(key: Key): Args[] {
    const subject = { rng: this.#rng, pool: this.#pool, command: 'fill', key };
    const draw = (name: string): string => drawNamed(name, subject);
    const add = (name: string, element: (member: string) => Args): Args[] => [
      [name, key.name, ...times(key.cardinality, i => element(memberAt(key, i))).flat()],
    ];
    switch (key.kind) {
      case 'string':
      case 'counter':
      case 'mixed':
        return [['SET', key.name, draw('value')]];
      case 'hyperloglog':
        return add('PFADD', member => [member]);
      case 'list':
        return add('RPUSH', () => [draw('element')]);
      case 'hash':
        return add('HSET', member => [member, draw('value')]);
      case 'set':
        return add('SADD', member => [member]);
      case 'zset':
      case 'lex':
        return add('ZADD', member => [draw('score'), member]);
      case 'geo':
        return add('GEOADD', member => [draw('longitude'), draw('latitude'), member]);
      case 'stream':
        return [
          ...times(Math.min(key.cardinality, MAX_STREAM_FILL), () => ['XADD', key.name, '*', 'f', draw('value')]),
          ['XGROUP', 'CREATE', key.name, 'g', '0'],
          [
            'XREADGROUP',
            'GROUP',
            'g',
            draw('consumer'),
            ...(this.#rng.chance(0.5) ? ['COUNT', draw('count')] : []),
            'STREAMS',
            key.name,
            '>',
          ],
        ];
    }
  }
}

/** The arguments of one command. */
class Call {
  readonly #subject: Subject;
  #keyCount = 0;
  /** How many keys follow `numkeys`, and so how many weights. */
  #announcedKeys: number | undefined;

  constructor(subject: Subject) {
    this.#subject = subject;
  }

  sequence(parts: readonly UsageArgument[]): string[] {
    const { rng } = this.#subject;
    return parts.filter(part => part.isOptional !== true || rng.chance(0.3)).flatMap(part => this.#argument(part));
  }

  #argument(argument: UsageArgument): string[] {
    const token = argument.token === undefined ? [] : [argument.token];
    if (argument.type === 'pure-token') return token;
    if (argument.isMultiple !== true) return [...token, ...this.#value(argument)];
    const values = times(this.#repeats(argument), () => this.#value(argument));
    // `[GET pattern]...` repeats its token, and `[WEIGHTS weight...]` does not.
    const repeatsToken = argument.name !== 'weight' && argument.name !== 'client-id';
    return repeatsToken ? values.flatMap(value => [...token, ...value]) : [...token, ...values.flat()];
  }

  #repeats({ name, type, token, parts }: UsageArgument): number {
    const { rng, key } = this.#subject;
    const hasKeys = type === 'key' || parts?.some(part => part.type === 'key') === true;
    if (hasKeys || name === 'weight') return this.#announcedKeys ?? rng.between(1, 3);
    if (token !== undefined || rng.chance(0.5)) return rng.between(1, 2);
    return sizeUpTo(rng, name.includes('channel') ? MAX_REPEATS : Math.min(MAX_REPEATS, key.cardinality));
  }

  #value(argument: UsageArgument): string[] {
    const { rng, pool, key } = this.#subject;
    const { name, type, parts } = argument;
    if (parts !== undefined) return type === 'oneof' ? this.#argument(rng.pick(parts)) : this.sequence(parts);
    if (type === 'key') return [this.#keyCount++ === 0 ? key.name : pool.pick(key.kind).name];
    if (name !== 'numkeys') return [drawArgument(argument, this.#subject)];
    this.#announcedKeys = rng.between(1, 3);
    return [`${this.#announcedKeys}`];
  }
}
