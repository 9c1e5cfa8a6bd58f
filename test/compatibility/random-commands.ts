import { createCommandTable } from '../../src/commands/all-commands.ts';
import type { RegisteredCommand } from '../../src/commands/core/registered-command.ts';
import { parseUsage, type UsageArgument } from '../../src/commands/syntax/argument-syntax.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { isLogin } from './comparison.ts';
import { ANY_ARGUMENT, argumentsNamed } from './odd-arguments.ts';
import { isOfRedis88, usageInRedis72 } from './redis-7.2-usage.ts';
import { CALL, FUNCTIONS, PROTECTED_CALL, SCRIPTS } from './scripts.ts';

/**
 * Commands that stop the server, close the connection, suppress replies, pause all clients, write files, change users
 * or reply at random; commands that Redis 7.2 lacks; and commands that `sequence` inserts itself.
 */
const LEFT_OUT =
  /^(?:quit|shutdown|sync|debug\b.*|client\|(?:reply|pause)|delifeq|hp?(?:expire.*|ttl)|hpersist|h[gs]etex|hgetdel|hotkeys\b.*|(?:json|bf|ft)\..*|save|bgsave|bgrewriteaof|coterie\b.*|client\|kill|wait|monitor|client\|tracking|latency\|(?:doctor|histogram|help)|acl\|(?!whoami|dryrun).*|config\|set|sentinel\b.*|multi|exec|discard|watch|select|reset)$/;

/** An option of SET that Redis 7.2 does not have. */
const NOT_IN_REDIS = /^ifeq$/i;

/** Of commands that have an option in Redis, but not in Coterie, or arguments of several kinds, or that would mostly fail. */
const USAGE_IN_REDIS: Readonly<Record<string, string>> = {
  'function|restore': 'libraries [FLUSH|APPEND|REPLACE]',
  xadd: 'key [NOMKSTREAM] [(MAXLEN|MINID) [=|~] threshold [LIMIT count]] new-id (field value)...',
  xread: '[COUNT count] [BLOCK milliseconds] STREAMS key id',
  xreadgroup: 'GROUP (group consumer) [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key unread-id',
  copy: 'source destination [DB destination-db] [REPLACE]',
  setbit: 'key bit-offset bit',
  getbit: 'key bit-offset',
  bitfield:
    'key [GET (encoding bit-offset)] [OVERFLOW (WRAP|SAT|FAIL)] [SET (encoding bit-offset amount)] [INCRBY (encoding bit-offset amount)] [OVERFLOW (WRAP|SAT|FAIL)] [INCRBY (encoding bit-offset amount)]',
  bitfield_ro: 'key [GET (encoding bit-offset)] [GET (encoding bit-offset)]',
  pfcount: 'key key...',
  zrange: 'key min max [BYSCORE|BYLEX] [REV] [LIMIT (offset count)] [WITHSCORES]',
};

const COMMANDS = createCommandTable()
  .all.flatMap(command => command.subcommands?.all ?? [command])
  .filter(({ definition }) => !isOfRedis88(definition))
  .filter(({ fullName }) => !LEFT_OUT.test(fullName));

/** Redis 7.2 has no `+` among the IDs of `XREAD`. */
function readsLastEntry(args: readonly string[]): boolean {
  return args.includes('+') && args.some(word => /^xread(?:group)?$/i.test(word));
}

/** Whether only strong keyspaces have the command. */
function needsStrong({ definition, inSlotTransaction }: RegisteredCommand): boolean {
  return inSlotTransaction === 'never' && (definition.scope === 'dataset' || definition.group === 'scripting');
}

/** Makes sequences of commands from one seed, each argument as latin1. */
export class RandomCommands {
  readonly #random: SeededRandom;
  readonly #onData: readonly RegisteredCommand[];
  readonly #others: readonly RegisteredCommand[];
  readonly #ofGroup: readonly RegisteredCommand[];
  readonly #db: number;
  readonly #isStrong: boolean;
  readonly #ofStreams: boolean;

  /** @param group the command group from which most commands are taken. */
  constructor(seed: number, db: number, isStrong: boolean, group?: string) {
    this.#random = new SeededRandom(seed);
    this.#db = db;
    this.#isStrong = isStrong;
    this.#ofStreams = group === 'stream';
    const known = COMMANDS.filter(command => isStrong || !needsStrong(command));
    this.#ofGroup = known.filter(({ definition }) => definition.group === group);
    this.#onData = known.filter(({ isReplicable }) => isReplicable);
    this.#others = known.filter(({ isReplicable }) => !isReplicable);
  }

  sequence(): readonly (readonly string[])[] {
    const commands = this.#ofStreams ? this.#streams() : [];
    while (commands.length < 25) {
      if (this.#chance(0.08)) commands.push(...this.#transaction());
      else if (this.#chance(0.01)) commands.push(['RESET'], ['SELECT', `${this.#db}`]);
      else commands.push(this.#command());
    }
    return commands.filter(
      args => isRepeatable(args) && !readsLastEntry(args) && !args.some(word => NOT_IN_REDIS.test(word)),
    );
  }

  /** Two streams with a consumer group each. */
  #streams(): string[][] {
    return ['k', 'n'].flatMap(key => [
      ...['1-1', '1-2', '3-1', '5-5'].filter(() => this.#chance(0.8)).map(id => ['XADD', key, id, 'f', id]),
      ['XGROUP', 'CREATE', key, 'g', this.#pick(['0', '$', '1-1']), 'MKSTREAM'],
      ['XREADGROUP', 'GROUP', 'g', 'alice', 'COUNT', this.#pick(['1', '2', '3']), 'STREAMS', key, '>'],
    ]);
  }

  #transaction(): string[][] {
    const watch =
      this.#isStrong && this.#chance(0.3) ? [[this.#cased('WATCH'), this.#pick(argumentsNamed('key'))]] : [];
    const touch = this.#chance(0.3) ? [this.#command()] : [];
    const body = Array.from({ length: this.#below(5) }, () => this.#command())
      // Redis 7.2 leaves the error for a wrong password out of the reply to EXEC.
      .filter(args => !isLogin(args));
    const wrong = this.#chance(0.15) ? [[this.#pick(['MULTI', 'NOSUCH', 'EXEC', 'GET'])]] : [];
    return [...watch, ...touch, ['MULTI'], ...body, ...wrong, [this.#chance(0.85) ? 'EXEC' : 'DISCARD']];
  }

  #command(): string[] {
    if (this.#chance(0.02)) return ['SELECT', this.#pick([`${this.#db}`, '-1', '99', 'x', '', ' 1'])];
    const isOfGroup = this.#ofGroup.length > 0 && this.#chance(0.8);
    const command = this.#pick(isOfGroup ? this.#ofGroup : this.#chance(0.8) ? this.#onData : this.#others);
    const name = command.fullName.split('|').map(word => this.#cased(word));
    const isEvaluation = command.definition.scope === 'scripts' && command.definition.keyCountAt !== undefined;
    const args = isEvaluation ? this.#evaluation(command) : this.#argumentsOf(command);
    return this.#chance(0.2) ? this.#withMistake(name, args) : [...name, ...args];
  }

  #argumentsOf({ fullName, definition }: RegisteredCommand): string[] {
    const usage = parseUsage(USAGE_IN_REDIS[fullName] ?? usageInRedis72(definition));
    const required = usage.filter(({ isOptional }) => isOptional !== true);
    const options = usage.filter(({ isOptional }) => isOptional === true && this.#chance(0.4));
    const values = [...required, ...this.#shuffled(options)].map(argument => this.#values(argument));
    const counts = required.findIndex(({ name }) => name === 'numkeys');
    if (counts >= 0 && this.#chance(0.9)) values[counts] = [`${values[counts + 1]!.length}`];
    return values.flat();
  }

  #value(name: string): string {
    // Otherwise hardly a command on streams would find one.
    if (this.#ofStreams && name === 'key' && this.#chance(0.8)) return this.#pick(['k', 'n']);
    return this.#pick(argumentsNamed(name));
  }

  #values(argument: UsageArgument): string[] {
    const count = argument.isMultiple === true ? 1 + this.#below(3) : 1;
    const token = argument.token === undefined ? [] : [this.#cased(argument.token)];
    if (argument.type === 'pure-token') return token;
    const values = Array.from({ length: count }, () => {
      const { parts } = argument;
      if (parts === undefined) return [this.#value(argument.name)];
      const chosen = argument.type === 'oneof' ? [this.#pick(parts)] : parts;
      return chosen.filter(part => part.isOptional !== true || this.#chance(0.5)).flatMap(part => this.#values(part));
    });
    return [...token, ...values.flat()];
  }

  /** A script or function with keys and arguments, or one that runs another random command. */
  #evaluation({ name }: RegisteredCommand): string[] {
    const isByHash = name.startsWith('evalsha');
    const isFunction = name.startsWith('fcall');
    if (isFunction && this.#chance(0.5)) return [this.#pick(['call', 'call', 'pcall']), '0', ...this.#command()];
    if (!isByHash && !isFunction && this.#chance(0.5)) {
      const called = this.#command();
      return [this.#pick([CALL, CALL, PROTECTED_CALL]), '0', ...called];
    }
    const keys = Array.from({ length: this.#below(3) }, () => this.#pick(argumentsNamed('key')));
    const values = Array.from({ length: this.#below(3) }, () => this.#pick(argumentsNamed('value')));
    const count = this.#chance(0.9) ? `${keys.length}` : this.#pick(argumentsNamed('count'));
    const scripts = isFunction ? FUNCTIONS : isByHash ? argumentsNamed('sha1') : SCRIPTS;
    return [this.#pick(scripts), count, ...keys, ...values];
  }

  /** The command with one injected mistake. */
  #withMistake(name: readonly string[], args: readonly string[]): string[] {
    const at = this.#below(args.length + 1);
    const any = this.#cased(this.#pick(ANY_ARGUMENT));
    switch (this.#below(5)) {
      case 0:
        return [...name, ...args.slice(0, at)];
      case 1:
        return [...name, ...args.toSpliced(at, 1)];
      case 2:
        return [...name, ...args.toSpliced(at, 1, any)];
      case 3:
        return [...name, ...args.toSpliced(at, 0, any)];
      default:
        return name.length > 1 ? [name[0]!, any, ...args] : [...name, ...args, ...args.slice(at)];
    }
  }

  #cased(word: string): string {
    const kind = this.#below(4);
    if (kind === 0) return word.toLowerCase();
    return kind === 1 ? word.slice(0, 1).toUpperCase() + word.slice(1).toLowerCase() : word.toUpperCase();
  }

  #shuffled<T>(items: readonly T[]): T[] {
    const keyed = items.map(item => ({ item, place: this.#random.uint32() }));
    return keyed.toSorted((a, b) => a.place - b.place).map(({ item }) => item);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#below(items.length)]!;
  }

  #below(limit: number): number {
    return this.#random.uint32() % limit;
  }

  #chance(probability: number): boolean {
    return this.#random.uint32() < probability * 2 ** 32;
  }
}

/**
 * Whether the command sets no expiry that may or may not have passed by the next one, and no value of many megabytes,
 * and does not request so many random elements that Redis runs out of memory.
 */
function isRepeatable(args: readonly string[]): boolean {
  const isLarge =
    args.some(word => /^(?:setrange|setbit|bitfield)$/i.test(word)) && args.some(word => /^#?\d{6,10}$/.test(word));
  const isLong =
    args.some(word => /^(?:[sz]randmember|hrandfield)$/i.test(word)) && args.some(word => /^-\d{4}/.test(word));
  // Redis caches the count in the value of a single key.
  const notesCount = /^pfcount$/i.test(args.at(-2) ?? '');
  return (
    !isLarge &&
    !isLong &&
    !notesCount &&
    !waitsLong(args) &&
    !args.some((word, i) => setsSoon(word, args.slice(i + 1, i + 3)))
  );
}

/** Whether the command may block for more than a moment. Its timeout is the last argument, or the first. */
function waitsLong(args: readonly string[]): boolean {
  const blockAt = /^xread/i.test(args[0]!) ? args.findIndex(word => /^block$/i.test(word)) + 1 : 0;
  if (blockAt > 0) return !(Number(args[blockAt]) <= 50 && Number(args[blockAt]) !== 0);
  if (!/^b[lrz]/i.test(args[0]!)) return false;
  const seconds = Number(/mpop$/i.test(args[0]!) ? args[1] : args.at(-1));
  return seconds === 0 || (seconds > 0.05 && seconds < 1e16);
}

function setsSoon(word: string, next: readonly string[]): boolean {
  if (!/^(?:p?expire|p?setex|ex|px|restore)$/i.test(word)) return false;
  const soon = /^[pr]/i.test(word) ? 60_000 : 60;
  return next.some(time => /^\d+$/.test(time) && Number(time) > 0 && Number(time) < soon);
}
