import { isMap, isScalar, LineCounter, parseDocument } from 'yaml';
import { noteOnInvisible } from '../lib/invisible-characters.ts';

/** A parsed configuration file, not validated yet. */
export interface ConfigFile {
  readonly values: ReadonlyMap<string, unknown>;
  /** The line, from 1, of the value at this path, or of its nearest existing parent. */
  lineOf(path: readonly PropertyKey[]): number;
}

/** Why a text is not a configuration file. */
export interface ConfigFileProblem {
  readonly line: number;
  readonly reason: string;
}

/**
 * Parses YAML. An error is reported by the parser's code, never by its message: that quotes the text around it, which
 * may contain a password.
 */
export function readConfigFile(given: string): ConfigFile | ConfigFileProblem {
  // YAML allows a lone CR as a line end, but the parser would continue a comment beyond it.
  const text = given.replaceAll(/\r(?!\n)/g, '\n');
  const read = parse(text);
  if (!('reason' in read)) return read;
  // Such a character may make the parser fail on the line after it.
  const near = text.split('\n').slice(Math.max(0, read.line - 2), read.line);
  return {
    ...read,
    reason: read.reason + noteOnInvisible(near.join('\n')).replace('contains', 'this line or the one before contains'),
  };
}

function parse(text: string): ConfigFile | ConfigFileProblem {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false, keepSourceTokens: false });
  const lineAt = (offset: number) => Math.max(1, lines.linePos(offset).line);
  const error = document.errors[0] ?? document.warnings[0];
  if (error !== undefined) {
    return { line: lineAt(error.pos[0]), reason: `not valid YAML: ${error.code.toLowerCase().replaceAll('_', ' ')}` };
  }
  const root = document.contents;
  if (root === null || (isScalar(root) && root.value === null)) return { values: new Map(), lineOf: () => 1 };
  if (!isMap(root)) return { line: lineAt(root.range?.[0] ?? 0), reason: 'expected settings such as port: 6379' };

  let plain: unknown;
  try {
    plain = document.toJS({ mapAsMap: false, maxAliasCount: 100 });
  } catch {
    return { line: 1, reason: 'not valid YAML: an undefined alias, or too many aliases' };
  }
  return {
    values: new Map(Object.entries(plain as Record<string, unknown>)),
    lineOf(path) {
      for (let length = path.length; length > 0; length--) {
        const node = document.getIn(path.slice(0, length), true);
        const offset = (node as { range?: readonly number[] } | undefined)?.range?.[0];
        if (offset !== undefined) return lineAt(offset);
      }
      return 1;
    },
  };
}
