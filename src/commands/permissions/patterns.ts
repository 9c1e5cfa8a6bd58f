import { MAX_KEY_BYTES } from '../../protocol/redis/key-limits.ts';
import { MAX_PATTERN_BYTES, matchesGlobExactly } from '../syntax/glob.ts';
import { hasWhitespace, RULE_SYNTAX, RuleError } from './rule-error.ts';

/** Permission bits of a key or channel pattern. */
export const READ = 1;
export const WRITE = 2;
export const READ_WRITE = READ | WRITE;

/** The `*` is neither escaped nor in an unclosed class. */
const ENDS_WITH_WILDCARD = /^(?:[^[\\]|\\.|\[(?:[^\]\\]|\\.)*(?<!-)\])*\*$/s;

/** The key patterns or the channel patterns of a selector. */
export class Patterns {
  readonly #subject: 'keys' | 'channels';
  /** Permission bits by pattern (latin1). */
  readonly #access = new Map<string, number>();
  #areAll = false;

  constructor(subject: 'keys' | 'channels') {
    this.#subject = subject;
  }

  get areAll(): boolean {
    return this.#areAll;
  }

  /** Removes all patterns, and then allows either every name or none. */
  reset(toAll: boolean): void {
    this.#access.clear();
    this.#areAll = toAll;
  }

  /** @throws RuleError */
  add(pattern: string, access: number): void {
    const subject = this.#subject;
    if (this.#areAll) {
      throw new RuleError(
        `Adding a pattern after the * pattern (or the 'all${subject}' flag) is not valid and does not have any effect. Try 'reset${subject}' to start with an empty list of ${subject === 'keys' ? 'patterns' : subject}`,
      );
    }
    if (hasWhitespace(pattern)) throw new RuleError(RULE_SYNTAX);
    if (pattern.length > MAX_PATTERN_BYTES) throw new RuleError(`A pattern has at most ${MAX_PATTERN_BYTES} bytes`);
    this.#access.set(pattern, access | (this.#access.get(pattern) ?? 0));
  }

  /** Whether a single pattern matches the name and grants all bits of `access`. */
  allow(name: Buffer, access = 0): boolean {
    if (this.#areAll || name.length > MAX_KEY_BYTES) return this.#areAll;
    const text = name.toString('latin1');
    for (const [pattern, allowed] of this.#access)
      if ((allowed & access) === access && matchesGlobExactly(text, pattern)) return true;
    return false;
  }

  /** Like `allow`, for all names with this prefix. A final `*` that matches the prefix also matches what follows it. */
  allowPrefix(prefix: string, access: number): boolean {
    const covers = (pattern: string): boolean =>
      pattern === '*' || (ENDS_WITH_WILDCARD.test(pattern) && matchesGlobExactly(prefix, pattern));
    return (
      this.#areAll ||
      this.#access.entries().some(([pattern, allowed]) => (allowed & access) === access && covers(pattern))
    );
  }

  /** Whether this literal pattern is listed and grants all bits of `access`. */
  include(pattern: Buffer, access = 0): boolean {
    if (this.#areAll || pattern.length > MAX_PATTERN_BYTES) return this.#areAll;
    const allowed = this.#access.get(pattern.toString('latin1'));
    return allowed !== undefined && (allowed & access) === access;
  }

  /** The canonical form of the rules. */
  describe(): string {
    const sign = this.#subject === 'keys' ? '~' : '&';
    if (this.#areAll) return `${sign}*`;
    return Array.from(this.#access, ([pattern, access]) => {
      // `~*` would also allow the empty key, and no further pattern may follow it.
      const isPlain = access === READ_WRITE && pattern !== '*';
      return `${isPlain ? '' : `%${access & READ ? 'R' : ''}${access & WRITE ? 'W' : ''}`}${sign}${pattern}`;
    }).join(' ');
  }
}
