import { splitInlineArguments } from '../resp/inline-arguments.ts';
import { RdbFormatError } from './rdb-error.ts';
import type { RdbInput } from './rdb-input.ts';

/** Redis's limit on string length. */
const MAX_ARGUMENT_BYTES = 512 << 20;
/** Longer than any header or annotation. */
const MAX_LINE_BYTES = 1024;
const LF = 0x0a;

/**
 * Reads the next command of an append-only file: an array of bulk strings, as views of the input.
 *
 * @returns undefined for an annotation, such as a timestamp.
 * @throws RdbFormatError
 */
export function readAofCommand(input: RdbInput): Buffer[] | undefined {
  const first = String.fromCharCode(input.peek());
  if (first === '#') return void readLine(input);
  const count = readLength(input, '*');
  if (count === 0) throw new RdbFormatError('a command is empty');
  const args: Buffer[] = [];
  while (args.length < count) {
    const length = readLength(input, '$');
    if (length > MAX_ARGUMENT_BYTES) throw new RdbFormatError(`an argument has ${length} bytes`);
    args.push(input.raw(length));
    if (readLine(input) !== '\r') throw new RdbFormatError('an argument is longer than its length');
  }
  return args;
}

function readLength(input: RdbInput, prefix: '*' | '$'): number {
  const digits = input.u8() === prefix.charCodeAt(0) ? /^(\d{1,10})\r$/.exec(readLine(input)) : null;
  if (digits === null) throw new RdbFormatError(`expected ${prefix} and a length`);
  return Number(digits[1]);
}

function readLine(input: RdbInput): string {
  let line = '';
  for (let byte = input.u8(); byte !== LF; byte = input.u8()) {
    if (line.length === MAX_LINE_BYTES) throw new RdbFormatError('a line is too long');
    line += String.fromCharCode(byte);
  }
  return line;
}

/**
 * Parses the manifest of a multi-part append-only file (Redis 7), whose lines look like
 * `file appendonly.aof.1.base.rdb seq 1 type b`.
 *
 * @returns the names of the base and the increments, in the order of loading. History files are left out.
 * @throws RdbFormatError
 */
export function parseManifest(text: string): string[] {
  const parts = { b: [] as string[], i: [] as string[], h: [] as string[] };
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const words = (splitInlineArguments(Buffer.from(line)) ?? []).map(String);
    const field = (name: string) => words.find((_, i) => i % 2 === 1 && words[i - 1]!.toLowerCase() === name);
    const [file, type] = [field('file'), field('type')];
    if (!file || file.includes('/') || (type !== 'b' && type !== 'i' && type !== 'h'))
      throw new RdbFormatError(`line ${index + 1} does not describe a file`);
    parts[type].push(file);
  }
  if (parts.b.length > 1) throw new RdbFormatError('it has more than one base file');
  if (parts.b.length + parts.i.length === 0) throw new RdbFormatError('it lists no files');
  return [...parts.b, ...parts.i];
}
