import { fail } from '../errors.ts';
import { endOfWord, unescaped } from '../text/words.ts';

const MAX_DEPTH = 256;

/** A cursor in the text of a query or an expression. Patterns must be sticky. */
export class Scanner {
  readonly text: string;
  at = 0;
  readonly #ignored: RegExp;
  #depth = 0;

  /** @param ignored what may precede any token. It must also match nothing. */
  constructor(text: string, ignored: RegExp) {
    this.text = text;
    this.#ignored = ignored;
  }

  /** The first character of the next token; empty at the end. */
  peek(): string {
    this.adjacent(this.#ignored);
    return this.text.charAt(this.at);
  }

  sees(pattern: RegExp): boolean {
    this.peek();
    pattern.lastIndex = this.at;
    return pattern.test(this.text);
  }

  accept(token: string): boolean {
    this.peek();
    const isNext = this.text.startsWith(token, this.at);
    if (isNext) this.at += token.length;
    return isNext;
  }

  expect(token: string): void {
    if (!this.accept(token)) this.reject();
  }

  match(pattern: RegExp): string | undefined {
    this.peek();
    return this.adjacent(pattern);
  }

  /** Like `match`, but skips nothing. */
  adjacent(pattern: RegExp): string | undefined {
    const start = this.at;
    pattern.lastIndex = start;
    if (!pattern.test(this.text)) return undefined;
    this.at = pattern.lastIndex;
    return this.text.slice(start, this.at);
  }

  /** The word that starts here, without its escapes. */
  word(): string {
    const start = this.at;
    this.at = endOfWord(this.text, start);
    return this.at > start ? unescaped(this.text.slice(start, this.at)) : this.reject();
  }

  /** The text between the quotes that start here, with its escapes. */
  quoted(): string | undefined {
    return this.adjacent(/"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy)?.slice(1, -1);
  }

  /** Bounds the recursion of a parser, and so that of everything which walks its result. */
  nested<T>(parse: () => T): T {
    if (++this.#depth > MAX_DEPTH) fail(`Syntax error: more than ${MAX_DEPTH} levels of nesting`);
    const result = parse();
    this.#depth--;
    return result;
  }

  reject(problem = 'Syntax error'): never {
    return fail(`${problem} at offset ${this.at} near ${this.text.slice(this.at, this.at + 20)}`);
  }
}
