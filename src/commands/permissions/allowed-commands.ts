import { isAbsentCategory, isAbsentCommand } from '../../protocol/redis/absent-names.ts';
import { parseName } from '../syntax/arguments.ts';
import { CATEGORIES, categoriesOf, impliedCategoriesOf } from '../syntax/command-details.ts';
import type { CommandCatalog, CommandSpec } from '../syntax/description.ts';
import { hasWhitespace, RULE_SYNTAX, RuleError } from './rule-error.ts';

const UNKNOWN = 'Unknown command or category name in ACL';

/** The commands of a selector: `+get`, `-@admin`, `+client|id`, `+select|3`. Later rules override earlier ones. */
export class AllowedCommands {
  readonly #table: CommandCatalog;
  readonly #categoriesOf: typeof categoriesOf;
  /** Whether the rules start from `+@all` or from `-@all`. */
  #beginsWithAll = false;
  /** The remaining rules in order: whether each target is allowed (`+`) or denied (`-`). */
  readonly #rules = new Map<string, boolean>();
  /** The verdict by `CommandSpec.id`: allowed, denied, or allowed only with these lower-case first arguments. */
  #decided: (boolean | Set<string> | undefined)[] = [];

  /** @param hasRedisCategories see `search-categories.ts`. */
  constructor(table: CommandCatalog, hasRedisCategories: boolean) {
    this.#categoriesOf = hasRedisCategories ? categoriesOf : impliedCategoriesOf;
    this.#table = table;
  }

  get areAll(): boolean {
    return this.#beginsWithAll && this.#rules.size === 0;
  }

  /** @param target the rule without its `+` or `-`. @throws RuleError */
  apply(allows: boolean, target: string): void {
    const name = target.replaceAll(/[A-Z]/g, letter => letter.toLowerCase());
    if (name === '@all') {
      this.#beginsWithAll = allows;
      this.#rules.clear();
      this.#decided = [];
      return;
    }
    const commands = this.#commandsOf(name);
    // The rule has no effect, and is dropped.
    if (commands === undefined && namesAbsentCommand(allows, name)) return;
    if (commands !== undefined) for (const { id } of commands) this.#decided[id] = allows;
    else if (allows) this.#allowFirstArgument(name);
    else throw new RuleError(UNKNOWN);
    this.#rules.delete(name);
    this.#rules.set(name, allows);
  }

  #commandsOf(name: string): readonly CommandSpec[] | undefined {
    const category = CATEGORIES.find(each => `@${each}` === name);
    if (category !== undefined)
      return this.#table.withSubcommands.filter(each => this.#categoriesOf(each).includes(category));
    const command = this.#lookup(name);
    return command && [command, ...(command.subcommands?.all ?? [])];
  }

  #lookup(name: string): CommandSpec | undefined {
    return this.#table.lookupFullName(Buffer.from(name, 'latin1'));
  }

  #allowFirstArgument(name: string): void {
    const bar = name.lastIndexOf('|');
    const command = bar < 0 ? undefined : this.#lookup(name.slice(0, bar));
    const argument = name.slice(bar + 1);
    if (command === undefined) throw new RuleError(UNKNOWN);
    if (command.fullName.includes('|')) throw new RuleError('Allowing first-arg of a subcommand is not supported');
    if (argument === '' || hasWhitespace(argument)) throw new RuleError(RULE_SYNTAX);
    if (command.subcommands !== undefined) throw new RuleError(UNKNOWN);
    const before = this.#decided[command.id] ?? this.#beginsWithAll;
    if (before !== true) this.#decided[command.id] = (before || new Set<string>()).add(argument);
  }

  has({ id }: CommandSpec, [, first]: readonly Buffer[]): boolean {
    const decided = this.#decided[id] ?? this.#beginsWithAll;
    if (typeof decided === 'boolean') return decided;
    return first !== undefined && decided.has(parseName(first).toLowerCase());
  }

  /** The canonical form of the rules. */
  describe(): string {
    const rules: (readonly [string, boolean])[] = [['@all', this.#beginsWithAll], ...this.#rules];
    return rules.map(([name, allows]) => `${allows ? '+' : '-'}${name}`).join(' ');
  }
}

/** Whether this is a valid Redis rule for commands that Coterie does not implement. */
function namesAbsentCommand(allows: boolean, name: string): boolean {
  if (name.startsWith('@')) return isAbsentCategory(name.slice(1));
  if (isAbsentCommand(name)) return true;
  const [, command] = /^([^|]+)\|[^|]+$/.exec(name) ?? [];
  if (!allows || command === undefined || hasWhitespace(name)) return false;
  // To Redis, a subcommand of DEBUG is a first argument, and any first argument may be allowed.
  return command === 'debug' || (isAbsentCommand(command) && !isAbsentCommand(`${command}|help`));
}
