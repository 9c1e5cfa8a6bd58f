import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { Push } from '../pubsub/subscriber.ts';

/** Commands are truncated to this length. */
const MAX_SHOWN_BYTES = 65_536;

/** The memory overhead of a queued line, excluding its bytes. */
const OVERHEAD_BYTES = 128;

const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '"': '\\"',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

/**
 * A command as `MONITOR` shows it, encoded: `+1797000000.123000 [0 127.0.0.1:50000] "GET" "k"`.
 *
 * @param source the client's address, or `lua`.
 */
export function monitorLine(wallMs: number, db: number, source: string, args: readonly Buffer[]): Buffer {
  const quotedArgs: string[] = [];
  let left = MAX_SHOWN_BYTES;
  for (const argument of args) {
    if (left <= 0) break;
    const omitted = argument.length > left ? `... (${argument.length - left} more bytes)` : '';
    quotedArgs.push(`"${escaped(argument.toString('latin1', 0, left))}${omitted}"`);
    left -= argument.length + 1;
  }
  if (quotedArgs.length < args.length) quotedArgs.push(`"... (${args.length - quotedArgs.length} more arguments)"`);
  return Buffer.from(`+${(Math.floor(wallMs) / 1000).toFixed(3)}000 [${db} ${source}] ${quotedArgs.join(' ')}\r\n`);
}

/** Parses the database number from a `monitorLine`. */
export function databaseOfLine(line: Buffer): number {
  const from = line.indexOf('[') + 1;
  return Number(line.toString('latin1', from, line.indexOf(' ', from)));
}

function escaped(latin1: string): string {
  return latin1.replaceAll(
    /[^ -~]|["\\]/g,
    byte => ESCAPES[byte] ?? `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
}

export function pushOfLine(line: Buffer): Push {
  return { byteLength: OVERHEAD_BYTES + line.length, write: (reply: ReplyWriter) => reply.raw(line) };
}
