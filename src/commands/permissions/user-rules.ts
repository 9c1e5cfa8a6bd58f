import { sha256Hex, timingSafeEqual } from '../../lib/sha.ts';
import type { CommandCatalog } from '../syntax/description.ts';
import { Permissions } from './permissions.ts';
import { RuleError } from './rule-error.ts';
import { dependsOnMark, REDIS_CATEGORIES_MARK } from './search-categories.ts';
import { Selector } from './selector.ts';

/** The size limit of one rule, and of all rules of a user together. */
export const MAX_RULE_BYTES = 16_384;
export const TOO_MANY_RULES = `The rules of a user have at most ${MAX_RULE_BYTES} bytes`;

/** A rejected rule, in latin1. */
export interface InvalidRule {
  readonly reason: string;
  /** Undefined if no single rule causes the error. */
  readonly rule?: string;
}

/** The passwords and permissions of an ACL user. Immutable: `with` returns a modified copy. */
export class UserRules {
  #isOn = false;
  /** Undefined for `nopass`, which accepts any password. */
  #hashes: Set<string> | undefined = new Set();
  /** Redis's `sanitize-payload` flag. It has no effect: `RESTORE` always validates its payload. */
  #sanitizing = 'sanitize-payload';
  #selectors: [Selector, ...Selector[]];
  #permissions!: Permissions;
  /** What `text` starts with: `REDIS_CATEGORIES_MARK` and a space, or nothing. */
  #mark = '';
  readonly #table: CommandCatalog;
  readonly #hasRedisCategories: boolean;

  private constructor(table: CommandCatalog, hasRedisCategories: boolean) {
    this.#hasRedisCategories = hasRedisCategories;
    this.#table = table;
    this.#selectors = [new Selector(table, hasRedisCategories)];
  }

  /** Applies latin1 rules to a new user, which is off and has no permissions. A selector may span several arguments. */
  static parse(tokens: readonly string[], table: CommandCatalog): UserRules | InvalidRule {
    const rules = withWholeSelectors(tokens);
    if (!Array.isArray(rules)) return rules;
    const user = new UserRules(table, rules[0] === REDIS_CATEGORIES_MARK);
    for (const rule of rules) {
      try {
        user.#apply(rule);
      } catch (error) {
        if (error instanceof RuleError) return { reason: error.message, rule };
        throw error;
      }
    }
    user.#permissions = new Permissions(user.#selectors);
    if (user.#hasRedisCategories && dependsOnMark(user.#permissions.text)) user.#mark = `${REDIS_CATEGORIES_MARK} `;
    return user.shownText.length > MAX_RULE_BYTES ? { reason: TOO_MANY_RULES } : user;
  }

  /** Parses the `text` of a user or of permissions. Unknown rules from a later version leave no permissions. */
  static read(text: string, table: CommandCatalog): UserRules {
    const user = UserRules.parse(text.split(' '), table);
    return user instanceof UserRules ? user : UserRules.read('', table);
  }

  /** Returns a copy with additional rules applied. It gets Redis's categories, unless that changes the present rules. */
  with(tokens: readonly string[]): UserRules | InvalidRule {
    const mark = dependsOnMark(this.#permissions.text) ? [] : [REDIS_CATEGORIES_MARK];
    return UserRules.parse([...mark, ...this.text.split(' '), ...tokens], this.#table);
  }

  get permissions(): Permissions {
    return this.#permissions;
  }

  get needsPassword(): boolean {
    return this.#hashes !== undefined;
  }

  /** SHA-256 of each password, in hexadecimal. */
  get hashes(): readonly string[] {
    return [...(this.#hashes ?? [])];
  }

  /** The rules that replace any passwords with these, separated by spaces. */
  get passwordRules(): string {
    return this.needsPassword ? ['resetpass', ...this.hashes.map(hash => `#${hash}`)].join(' ') : 'nopass';
  }

  get flags(): readonly string[] {
    const flags = [this.#isOn ? 'on' : 'off', this.needsPassword ? undefined : 'nopass', this.#sanitizing];
    return flags.filter(flag => flag !== undefined);
  }

  /** The canonical form of the rules, as they are stored. */
  get text(): string {
    return this.#mark + this.shownText;
  }

  /** Like `text`, without flags and passwords. */
  get permissionsText(): string {
    return this.#mark + this.#permissions.text;
  }

  /** The rules as in `ACL LIST`. */
  get shownText(): string {
    return [...this.flags, ...this.hashes.map(hash => `#${hash}`), this.#permissions.text].join(' ');
  }

  /** Whether the user is enabled and either needs no password or has one of these password hashes. */
  admits(given: readonly string[]): boolean {
    const isGiven = (hash: string) => given.some(each => timingSafeEqual(Buffer.from(hash), Buffer.from(each)));
    return this.#isOn && (!this.needsPassword || this.hashes.some(isGiven));
  }

  #apply(rule: string): void {
    const keyword = rule.toLowerCase();
    if (keyword === '') return;
    if (keyword === 'on' || keyword === 'off') this.#isOn = keyword === 'on';
    else if (keyword === 'nopass' || keyword === 'resetpass')
      this.#hashes = keyword === 'nopass' ? undefined : new Set();
    else if (keyword === 'sanitize-payload' || keyword === 'skip-sanitize-payload') this.#sanitizing = keyword;
    else if (keyword === 'clearselectors') this.#selectors = [this.#selectors[0]];
    else if (keyword === 'reset') this.#reset();
    else if (rule[0] === '>' || rule[0] === '#') this.#hashes = (this.#hashes ?? new Set()).add(hashIn(rule));
    else if (rule[0] === '<' || rule[0] === '!') this.#removePassword(hashIn(rule));
    else if (rule[0] === '(') this.#addSelector(rule.slice(1, -1));
    else this.#selectors[0].apply(rule);
  }

  #reset(): void {
    for (const rule of ['off', 'resetpass', 'sanitize-payload']) this.#apply(rule);
    this.#selectors = [new Selector(this.#table, this.#hasRedisCategories)];
  }

  #removePassword(hash: string): void {
    if (!this.#hashes?.delete(hash))
      throw new RuleError('The password you are trying to remove from the user does not exist');
  }

  #addSelector(rules: string): void {
    const selector = new Selector(this.#table, this.#hasRedisCategories);
    for (const rule of rules.split(' ')) if (rule !== '') selector.apply(rule);
    // The canonical form is split at spaces, so such a pattern would close the selector early.
    if (/\)( |$)/.test(selector.describe())) throw new RuleError("A pattern in a selector cannot end in ')'");
    this.#selectors.push(selector);
  }
}

/** The password hash of `>password`, `<password`, `#hash` or `!hash`. */
function hashIn(rule: string): string {
  const text = rule.slice(1);
  if (rule[0] === '>' || rule[0] === '<') return sha256Hex(Buffer.from(text, 'latin1'));
  if (/^[0-9a-f]{64}$/.test(text)) return text;
  throw new RuleError(
    'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters',
  );
}

function withWholeSelectors(tokens: readonly string[]): string[] | InvalidRule {
  const rules: string[] = [];
  for (let i = 0; i < tokens.length; i++) {
    const first = i;
    if (tokens[i]!.startsWith('(')) while (i < tokens.length && !tokens[i]!.endsWith(')')) i++;
    if (i === tokens.length) return { reason: `Unmatched parenthesis in acl selector starting at '${tokens[first]}'.` };
    rules.push(tokens.slice(first, i + 1).join(' '));
  }
  return rules;
}
