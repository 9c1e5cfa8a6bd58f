import { noteOnInvisible } from '../../lib/invisible-characters.ts';
import { splitInlineArguments } from '../../protocol/resp/inline-arguments.ts';

/** One line of a redis.conf, or one option of `redis-server`. */
export interface Directive {
  /** In lower case. */
  readonly name: string;
  readonly args: readonly string[];
  /** For messages: `redis.conf:12: port`, or `--port`. */
  readonly origin: string;
  /** `origin` without the name, which in a mistyped line may be a password: `redis.conf:12`, or `argument 3`. */
  readonly location?: string;
  /** Names an invisible character in the line; see `noteOnInvisible`. */
  readonly note?: string;
  /** Whether the line has `OWN_PREFIX`. */
  readonly isOwn?: true;
}

/** Begins a directive that Redis would refuse. To Redis the line is a comment. */
export const OWN_PREFIX = '#!coterie ';

/** What a directive defines: its name, or `user NAME`. */
export function keyOf({ name, args }: Directive): string {
  return name === 'user' ? `user ${args[0]}` : name;
}

/** A directive, or a complete message about a line that is not one. Messages never quote values. */
export type ParsedLine = Directive | { readonly problem: string };

/** Parses the text of a redis.conf. Only a whole line can be a comment. */
export function parseDirectives(text: string, fileName: string): ParsedLine[] {
  return text.split(/\r\n?|\n/).flatMap((whole, index): ParsedLine[] => {
    const isOwn = whole.startsWith(OWN_PREFIX);
    const line = isOwn ? whole.slice(OWN_PREFIX.length) : whole;
    if (/^\s*(#|$)/.test(line)) return [];
    const words = splitWords(line);
    const [location, note] = [`${fileName}:${index + 1}`, noteOnInvisible(line)];
    if ('reason' in words) return [{ problem: `${location}${note}: ${words.reason}` }];
    const name = words[0]!.toLowerCase();
    return [{ name, args: words.slice(1), origin: `${location}: ${name}`, location, note, ...(isOwn && { isOwn }) }];
  });
}

export interface ServerArguments {
  readonly file: string | undefined;
  /** Whether standard input holds directives, which follow those of the file. */
  readonly readsInput: boolean;
  readonly lines: readonly ParsedLine[];
}

/** Options that may be followed directly by another option. After any other, the next argument is a value. */
const WITHOUT_VALUE = ['save', 'sentinel'];

/** Parses the arguments of `redis-server`: `[file] [-] [--directive value…]… [-]`. */
export function parseServerArguments(args: readonly string[]): ServerArguments {
  const file = args[0]?.startsWith('-') === false ? args[0] : undefined;
  const lines: ParsedLine[] = [];
  let readsInput = false;
  let open: { name: string; args: string[]; origin: string; location: string; note: string } | undefined;
  for (const [i, arg] of args.entries()) {
    if (i === 0 && file !== undefined) continue;
    const needsValue = open?.args.length === 0 && !WITHOUT_VALUE.includes(open.name);
    if (arg === '-' && (i === 0 || i === args.length - 1)) readsInput = true;
    else if (arg.startsWith('--') && !needsValue) {
      // One argument may hold the name and its values, as in `command: ["--port 6380"]`.
      const words = splitWords(arg.slice(2));
      if ('reason' in words) return { file, readsInput, lines: [{ problem: `argument ${i + 1}: ${words.reason}` }] };
      const [name = '', ...joined] = (words[0] ?? '').split('=');
      const values = joined.length > 0 ? [joined.join('='), ...words.slice(1)] : words.slice(1);
      open = {
        name: name.toLowerCase(),
        args: values,
        origin: `--${name}`,
        location: `argument ${i + 1}`,
        note: noteOnInvisible(arg),
      };
      lines.push(open);
    } else if (open !== undefined) open.args.push(arg);
    else lines.push({ problem: `argument ${i + 1} is not allowed; expected [redis.conf] [--directive value…]` });
  }
  return { file, readsInput, lines };
}

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Splits a line by Redis's quoting rules. */
export function splitWords(line: string): string[] | { readonly reason: string } {
  const words = splitInlineArguments(Buffer.from(line));
  if (words === undefined) return { reason: 'unbalanced quotes' };
  try {
    return words.map(word => UTF8.decode(word));
  } catch {
    return { reason: 'a \\x escape gives bytes that are not UTF-8; expected text' };
  }
}
