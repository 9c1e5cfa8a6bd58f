import { globSync, readFileSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { decodeRedisConf } from '../../config/config-text.ts';
import { type ParsedLine, parseDirectives, type ServerArguments } from '../../config/redis/directive-syntax.ts';

const MAIN_FILE = 'the configuration file';

/**
 * Returns the directives of the file, standard input and the options, in that order, with includes expanded. As in
 * Redis, `dir` changes the directory against which later relative paths are resolved, so its value becomes absolute.
 */
export function readDirectives({ file, lines }: ServerArguments, input: Buffer | undefined): ParsedLine[] {
  const all: ParsedLine[] = [];
  let directory = process.cwd();

  /** @param including the files that are being read, outermost first. */
  function add(lines: readonly ParsedLine[], including: readonly string[]): void {
    for (const line of lines) {
      if ('problem' in line || line.args.length !== 1) all.push(line);
      else if (line.name === 'include') include(line.args[0]!, line.origin, including);
      else if (line.name === 'dir') {
        directory = resolve(directory, line.args[0]!);
        all.push({ ...line, args: [directory] });
      } else all.push(line);
    }
  }

  function include(pattern: string, origin: string, including: readonly string[]): void {
    const base = directory;
    for (const name of /[*?[]/.test(pattern) ? globSync(pattern, { cwd: base }).sort() : [pattern]) {
      const path = resolve(base, name);
      // Redis reads a directory as an empty file.
      if (origin !== MAIN_FILE && isDirectory(path)) continue;
      const bytes = including.includes(path) ? 'includes itself' : read(path);
      if (typeof bytes === 'string') all.push({ problem: `${origin}: ${JSON.stringify(name)} ${bytes}` });
      else add(parse(bytes, name), [...including, path]);
    }
  }

  if (file !== undefined) include(file, MAIN_FILE, []);
  if (input !== undefined) add(parse(input, 'standard input'), []);
  add(lines, []);
  return all;
}

function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    return false;
  }
}

function read(path: string): Buffer | string {
  try {
    return readFileSync(path);
  } catch (error) {
    return `cannot be read (${(error as NodeJS.ErrnoException).code})`;
  }
}

function parse(bytes: Buffer, name: string): ParsedLine[] {
  const text = decodeRedisConf(bytes);
  return typeof text === 'string' ? parseDirectives(text, name) : [{ problem: `${name}:${text.line}: ${text.reason}` }];
}
