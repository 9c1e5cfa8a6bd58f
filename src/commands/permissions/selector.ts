import { MAX_DB } from '../../protocol/redis/databases.ts';
import { REDELIVERY_KEY } from '../../protocol/redis/key-limits.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { type CommandCatalog, type CommandSpec, keyIndexes } from '../syntax/description.ts';
import { AllowedCommands } from './allowed-commands.ts';
import { type Denial, denialAt } from './denial.ts';
import { Patterns, READ, READ_WRITE, WRITE } from './patterns.ts';
import { RULE_SYNTAX, RuleError } from './rule-error.ts';

const ANY_KEY = Buffer.from('*');

/** The permission that each Redis key flag requires. Without these flags, as for `EXISTS`, either one suffices. */
const ACCESS_BY_FLAG: Readonly<Record<string, number>> = { access: READ, insert: WRITE, update: WRITE, delete: WRITE };

/** An ACL selector: commands, keys, channels and databases. A single selector must allow the whole call. */
export class Selector {
  readonly commands: AllowedCommands;
  readonly keys = new Patterns('keys');
  readonly channels = new Patterns('channels');
  /** Undefined allows all databases. */
  #databases: ReadonlySet<number> | undefined;

  /** A new selector allows no commands, keys or channels, and all databases. */
  constructor(table: CommandCatalog, hasRedisCategories: boolean) {
    this.commands = new AllowedCommands(table, hasRedisCategories);
  }

  get isUnrestricted(): boolean {
    return this.commands.areAll && this.keys.areAll && this.channels.areAll && this.#databases === undefined;
  }

  get databases(): ReadonlySet<number> | undefined {
    return this.#databases;
  }

  /** @param rule in latin1. @throws RuleError */
  apply(rule: string): void {
    const lower = rule.toLowerCase();
    if (lower === 'allkeys' || lower === '~*' || lower === 'resetkeys') this.keys.reset(lower !== 'resetkeys');
    else if (lower === 'allchannels' || lower === '&*' || lower === 'resetchannels')
      this.channels.reset(lower !== 'resetchannels');
    else if (lower === 'allcommands' || lower === 'nocommands') this.commands.apply(lower === 'allcommands', '@all');
    else if (lower === 'alldbs' || lower === 'resetdbs') this.#databases = lower === 'alldbs' ? undefined : new Set();
    else if (lower.startsWith('db=')) this.#databases = parseDatabases(lower.slice('db='.length));
    else if (rule[0] === '+' || rule[0] === '-') this.commands.apply(rule[0] === '+', rule.slice(1));
    else if (rule[0] === '&') this.channels.add(rule.slice(1), READ_WRITE);
    else this.keys.add(...parseKeyRule(rule));
  }

  /** The canonical form of the rules, in the order of `ACL LIST`. */
  describe(): string {
    const databases = this.#databases && (this.#databases.size === 0 ? 'resetdbs' : `db=${[...this.#databases]}`);
    const { keys, channels, commands } = this;
    const rules = [keys.describe(), channels.areAll ? '' : 'resetchannels', channels.describe(), databases];
    return [...rules.filter(rule => rule), commands.describe()].join(' ');
  }

  hasDatabase(db: number): boolean {
    return this.#databases?.has(db) ?? true;
  }

  /** @param db the connection's database; undefined to skip that check. */
  denialOf(command: CommandSpec, args: readonly Buffer[], db: number | undefined): Denial | undefined {
    const denied = this.#deniedDatabase(command, args, db);
    if (denied !== undefined) return { reason: 'db', object: denied, index: 0 };
    if (!command.allowsUnauthenticated && !this.commands.has(command, args))
      return { reason: 'command', object: command.fullName, index: 0 };
    return this.#deniedKey(command, args) ?? this.#deniedChannel(command, args);
  }

  #deniedDatabase(command: CommandSpec, args: readonly Buffer[], db: number | undefined): string | undefined {
    if (this.#databases === undefined) return undefined;
    if (command.definition.scope === 'all-keyspaces') return '*';
    const named = command.definition.databasesIn?.(args).map(each => parseInteger(each)) ?? [];
    const used = command.usesKeyspace ? [db, ...named] : named;
    return used.find(each => each !== undefined && !this.hasDatabase(each))?.toString();
  }

  #deniedKey(command: CommandSpec, args: readonly Buffer[]): Denial | undefined {
    if (this.keys.areAll) return undefined;
    const index = command.keyIndexes(args).find((index, i) => {
      const access = command.keyFlags(args, i).reduce((bits, flag) => bits | (ACCESS_BY_FLAG[flag] ?? 0), 0);
      // The redelivery records under `REDELIVERY_KEY` can hold and restore elements of any key.
      return !(REDELIVERY_KEY.equals(args[index]!)
        ? this.keys.include(ANY_KEY, access)
        : this.keys.allow(args[index]!, access));
    });
    if (index !== undefined) return denialAt('key', args, index);
    const at = command.definition.keyPatternIndex?.(args);
    if (at === undefined || this.keys.include(ANY_KEY, READ)) return undefined;
    return { ...denialAt('key', args, at), option: args[at - 1]!.toString('latin1').toUpperCase() };
  }

  #deniedChannel({ definition: { channels } }: CommandSpec, args: readonly Buffer[]): Denial | undefined {
    if (channels === undefined || this.channels.areAll) return undefined;
    const index = keyIndexes(channels, args.length).find(
      i => !this.hasChannel(args[i]!, channels.arePatterns === true),
    );
    return index === undefined ? undefined : denialAt('channel', args, index);
  }

  /** A pattern subscription must literally equal one of the allowed patterns. */
  hasChannel(name: Buffer, isPattern: boolean): boolean {
    return isPattern ? this.channels.include(name) : this.channels.allow(name);
  }
}

/** `~pattern`, `%R~pattern`, `%W~pattern` or `%RW~pattern`. */
function parseKeyRule(rule: string): [pattern: string, access: number] {
  const [whole, letters = 'RW', pattern = ''] = /^(?:%([RW]+)|(?=~))(?:~(.*))?$/is.exec(rule) ?? [];
  if (whole === undefined) throw new RuleError(RULE_SYNTAX);
  return [pattern, (/R/i.test(letters) ? READ : 0) | (/W/i.test(letters) ? WRITE : 0)];
}

function parseDatabases(list: string): ReadonlySet<number> {
  if (!/^\d+(,\d+)*$/.test(list)) throw new RuleError(RULE_SYNTAX);
  const numbers = list.split(',').map(Number);
  if (numbers.some(db => db > MAX_DB)) throw new RuleError(`A database has a number from 0 to ${MAX_DB}`);
  return new Set(numbers.sort((a, b) => a - b));
}
