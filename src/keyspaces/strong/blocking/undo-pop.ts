import { isKeyword } from '../../../commands/core/arguments.ts';
import { knownCommand } from '../../../data/command-lookup.ts';
import { MalformedMessageError, readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import type { Steps } from '../../../lib/steps.ts';
import { CR, DOLLAR, MINUS } from '../../../resp/ascii.ts';

/** Runs a command in time slices, and returns its reply. */
export type RunCommand = (args: readonly Buffer[]) => Steps<Buffer>;

/** Clients can write to the hash of delivery records, so a record may contain only these commands. */
const PUSHES: ReadonlySet<string | undefined> = new Set(['lpush', 'rpush', 'zadd']);

const UNDERSCORE = 0x5f;
const COMMA = 0x2c;

/** Whether the reply is null. */
export function isNullReply(reply: Buffer): boolean {
  return reply[0] === UNDERSCORE || (reply[0] !== MINUS && reply[1] === MINUS);
}

/** Whether the reply to a blocking command contains elements. */
export function hasElements(reply: Buffer): boolean {
  return reply.length > 0 && reply[0] !== MINUS && !isNullReply(reply);
}

/** Any single element fits. */
const MAX_RECORDED_BYTES = 17 << 20;
/** The key, and 10,000 members with their scores. */
const MAX_RECORDED_STRINGS = 20_001;

/** Whether a pop is small enough for the replicas to record, which they do without yielding. */
export function isRecordable(reply: Buffer): boolean {
  if (reply.length > MAX_RECORDED_BYTES) return false;
  if (reply.length <= MAX_RECORDED_STRINGS) return true;
  let count = 0;
  for (const _ of stringsIn(reply)) if (++count > MAX_RECORDED_STRINGS) return false;
  return true;
}

/** The command that pushes back what a blocking command has popped; undefined if nothing would be lost. */
export function undoOf(args: readonly Buffer[], reply: Buffer): readonly Buffer[] | undefined {
  return hasElements(reply) ? knownCommand(args)!.blocking!.undo?.(args, [...stringsIn(reply)]) : undefined;
}

/**
 * Splits a result of `undoOf` into commands of about `maxBytes`, to be run in order. One pop may exceed the request
 * limit.
 */
export function* splitUndo(
  [name, key, ...elementArgs]: readonly Buffer[],
  maxBytes: number,
): Generator<readonly Buffer[]> {
  const argsPerElement = isKeyword(name!, 'zadd') ? 2 : 1;
  let [from, bytes] = [0, 0];
  for (const [i, arg] of elementArgs.entries()) {
    bytes += arg.length;
    const end = i + 1;
    if (end < elementArgs.length && (bytes < maxBytes || end % argsPerElement !== 0)) continue;
    yield [name!, key!, ...elementArgs.slice(from, end)];
    [from, bytes] = [end, 0];
  }
}

/** The bulk strings and doubles of a reply, flattened. */
export function* stringsIn(reply: Buffer): Generator<Buffer> {
  for (let at = 0; at < reply.length; ) {
    const head = at;
    while (at < reply.length && reply[at] !== CR) at++;
    const end = at;
    at += 2;
    if (reply[head] === COMMA) yield reply.subarray(head + 1, end);
    if (reply[head] !== DOLLAR) continue;
    const length = Number(reply.toString('latin1', head + 1, end));
    yield reply.subarray(at, at + length);
    at += length + 2;
  }
}

const out = new ByteWriter();

/** Each argument is prefixed with its length (u32). */
export function encodeCommand(args: readonly Buffer[]): Buffer {
  out.reset();
  for (const argument of args) out.bytes(argument);
  return Buffer.from(out.view());
}

/** Undefined for anything but an encoded result of `undoOf`. */
export function decodePush(bytes: Buffer): readonly Buffer[] | undefined {
  const input = readerOf(bytes);
  const args: Buffer[] = [];
  try {
    while (input.remaining > 0) args.push(input.bytes());
  } catch (error) {
    if (error instanceof MalformedMessageError) return undefined;
    throw error;
  }
  const command = args.length > 0 ? knownCommand(args) : undefined;
  return PUSHES.has(command?.name) && command!.acceptsArgumentCount(args.length) ? args : undefined;
}
