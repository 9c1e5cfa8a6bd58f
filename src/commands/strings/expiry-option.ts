import { parseInteger } from '../../protocol/resp/int64.ts';
import { NEVER } from '../../storage/records/record.ts';
import { expiryAtMs, invalidExpireTime, OUT_OF_RANGE, TIME_OPTIONS, TIME_UNITS } from '../core/expiry-time.ts';
import { isKeyword, keywordIn } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER } from '../syntax/errors.ts';

/**
 * Parses the expiry options of SET and GETEX: at most one kind of time, or a keyword instead. Any of them may be
 * repeated (t_string.c, `parseExtendedStringArgumentsOrReply`).
 */
export class ExpiryOption {
  readonly #keyword: string;
  #isKeywordGiven = false;
  #kind: keyof typeof TIME_UNITS | undefined;
  #time: Buffer | undefined;

  /** @param keyword may replace a time, in lower case. */
  constructor(keyword: string) {
    this.#keyword = keyword;
  }

  get isKeywordGiven(): boolean {
    return this.#isKeywordGiven;
  }

  get isTimeGiven(): boolean {
    return this.#kind !== undefined;
  }

  get isAbsolute(): boolean {
    return this.#kind === 'exat' || this.#kind === 'pxat';
  }

  /** @returns the number of arguments consumed; 0 if the option is unknown or conflicts with an earlier one. */
  parse(args: readonly Buffer[], at: number): number {
    const kind = keywordIn(args[at]!, TIME_OPTIONS);
    if (kind !== undefined && !this.#isKeywordGiven && (this.#kind ?? kind) === kind && at + 1 < args.length) {
      this.#kind = kind;
      this.#time = args[at + 1]!;
      return 2;
    }
    if (this.#kind !== undefined || !isKeyword(args[at]!, this.#keyword)) return 0;
    this.#isKeywordGiven = true;
    return 1;
  }

  /** @returns Unix milliseconds, `NEVER` if no time was given, or a complete RESP error. */
  atMs(nowMs: number, command: string): number | string {
    if (this.#kind === undefined) return NEVER;
    const { unitMs, isRelative } = TIME_UNITS[this.#kind];
    return parseExpiry(this.#time!, unitMs, isRelative ? nowMs : 0, command);
  }
}

/** Parses a time that must be after `baseMs`. @returns Unix milliseconds, or a complete RESP error. */
export function parseExpiry(text: Buffer, unitMs: 1 | 1000, baseMs: number, command: string): number | string {
  const amount = parseInteger(text);
  if (amount === undefined) return NOT_AN_INTEGER;
  const atMs = expiryAtMs(amount, unitMs, baseMs);
  return amount <= 0 || atMs === OUT_OF_RANGE ? invalidExpireTime(command) : atMs;
}
