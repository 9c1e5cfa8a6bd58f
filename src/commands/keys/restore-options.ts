import { CommandError } from '../../protocol/resp/command-error.ts';
import { NEVER } from '../../storage/records/record.ts';
import { integerOf, isKeyword } from '../core/arguments.ts';
import { SYNTAX_ERROR } from '../core/errors.ts';
import { expiryAtMs, invalidExpireTime, OUT_OF_RANGE } from '../core/expiry-time.ts';

export interface RestoreOptions {
  /** Whether an existing key is overwritten. */
  readonly replaces: boolean;
  /** Whether the TTL is a Unix time. */
  readonly isAbsolute: boolean;
}

const MAX_FREQUENCY = 255;

/** @throws CommandError */
export function parseRestoreOptions(args: readonly Buffer[]): RestoreOptions {
  let replaces = false;
  let isAbsolute = false;
  let use: 'idletime' | 'freq' | undefined;
  for (let i = 4; i < args.length; i++) {
    const option = (['replace', 'absttl', 'idletime', 'freq'] as const).find(each => isKeyword(args[i]!, each));
    if (option === 'replace') replaces = true;
    else if (option === 'absttl') isAbsolute = true;
    else if (option === undefined || i + 1 === args.length || (use ?? option) !== option)
      throw new CommandError(SYNTAX_ERROR);
    else {
      use = option;
      checkUse(option, args[++i]!);
    }
  }
  return { replaces, isAbsolute };
}

function checkUse(option: 'idletime' | 'freq', argument: Buffer): void {
  const value = integerOf(argument);
  if (option === 'idletime' && value < 0) throw new CommandError('ERR Invalid IDLETIME value, must be >= 0');
  if (option === 'freq' && (value < 0 || value > MAX_FREQUENCY))
    throw new CommandError(`ERR Invalid FREQ value, must be >= 0 and <= ${MAX_FREQUENCY}`);
}

/** In milliseconds; 0 for a key that does not expire. @throws CommandError */
export function parseTtl(argument: Buffer): number {
  const ttl = integerOf(argument);
  if (ttl < 0) throw new CommandError('ERR Invalid TTL value, must be >= 0');
  return ttl;
}

/** @returns Unix milliseconds, or `NEVER`. @throws CommandError */
export function restoredExpiry(ttl: number, isAbsolute: boolean, nowMs: number): number {
  if (ttl === 0) return NEVER;
  const atMs = expiryAtMs(ttl, 1, isAbsolute ? 0 : nowMs);
  if (atMs === OUT_OF_RANGE) throw new CommandError(invalidExpireTime('restore'));
  return atMs;
}
