import { LF } from '../../protocol/resp/ascii.ts';
import { splitInlineArguments } from '../../protocol/resp/inline-arguments.ts';

/** The flags that a script or function declares. */
export interface ScriptFlags {
  /** A script without a shebang follows different rules. */
  readonly isDeclared: boolean;
  readonly has: (flag: ScriptFlag) => boolean;
}

/** A script's parsed shebang line, `#!lua flags=…`. */
export interface Shebang extends ScriptFlags {
  /** The source without the shebang, but with its newline, so that errors report the right line. */
  readonly source: Buffer;
}

/** Redis's flags. Three have no meaning here, since every voter has all keys and none serves stale data. */
export const SCRIPT_FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'] as const;
export type ScriptFlag = (typeof SCRIPT_FLAGS)[number];

/** @returns an error for clients if the line is malformed or too long. */
export function parseShebang(source: Buffer, maxLineBytes = Number.POSITIVE_INFINITY): Shebang | string {
  if (source[0] !== 0x23 || source[1] !== 0x21) return { isDeclared: false, has: () => false, source };
  const end = source.indexOf(LF);
  if (end < 0 || end > maxLineBytes) return 'ERR Invalid script shebang';
  const [engine, ...options] = (splitInlineArguments(source.subarray(0, end)) ?? []).map(each =>
    each.toString('latin1'),
  );
  if (engine === undefined) return 'ERR Invalid engine in script shebang';
  if (engine !== '#!lua') return `ERR Unexpected engine in script shebang: ${engine}`;
  const flags = new Set<ScriptFlag>();
  for (const option of options) {
    if (!option.startsWith('flags=')) return `ERR Unknown lua shebang option: ${option}`;
    for (const name of option.slice(6).split(',')) {
      const flag = SCRIPT_FLAGS.find(each => each === name);
      if (flag === undefined) return `ERR Unexpected flag in script shebang: ${name}`;
      flags.add(flag);
    }
  }
  return { isDeclared: true, has: flag => flags.has(flag), source: source.subarray(end) };
}
