import type { CommandKeys } from '../../../commands/execution/command-keys.ts';
import { knownCommand } from '../../../commands/execution/command-lookup.ts';
import { isKeyword } from '../../../commands/syntax/arguments.ts';
import { MalformedMessageError, readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { Steps } from '../../../lib/steps.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { errorIn, isErrorReply, isNullReply, stringsIn } from '../../../protocol/resp/encoded-reply.ts';
import { parseInteger } from '../../../protocol/resp/int64.ts';
import { NEVER } from '../../../storage/records/record.ts';
import { awaitedBy } from './readiness.ts';

/** Runs an ordinary command through its handler, in time slices, and returns its reply (`CommandRunner`). */
export type RunCommand = (args: readonly Buffer[]) => Steps<Buffer>;

/** Clients can write to the records of `legacy-deliveries.ts`, so a record may contain only these commands. */
const PUSHES: ReadonlySet<string | undefined> = new Set(['lpush', 'rpush', 'zadd']);

const NX = Buffer.from('NX');
const PEXPIRE = Buffer.from('pexpire');

/** Whether the reply to a blocking command contains elements. */
export function hasElements(reply: Buffer): boolean {
  return reply.length > 0 && !isErrorReply(reply) && !isNullReply(reply);
}

/** The limits of one part of an undo. The element that reaches one is still included. */
const PART_ELEMENTS = 1_000;
const PART_BYTES = 1 << 20;

/**
 * The commands that push back what a blocking command has popped; none if nothing would be lost. They are in the order
 * of the pop, and must run in reverse. Each is small enough for one time slice, however large the pop.
 */
function* undoParts(args: readonly Buffer[], reply: Buffer): Generator<readonly Buffer[]> {
  const blocking = knownCommand(args)!.blocking!;
  if (!hasElements(reply) || blocking.undo === undefined) return;
  const stringsPerElement = blocking.awaited(args).share === 'zset' ? 2 : 1;
  const strings = stringsIn(reply);
  const key: Buffer = strings.next().value;
  let taken: Buffer[] = [];
  let bytes = 0;
  for (const string of strings) {
    taken.push(string);
    bytes += string.length;
    const elements = taken.length / stringsPerElement;
    if (!Number.isInteger(elements) || (elements < PART_ELEMENTS && bytes < PART_BYTES)) continue;
    yield blocking.undo(args, [key, ...taken]);
    taken = [];
    bytes = 0;
  }
  if (taken.length > 0) yield blocking.undo(args, [key, ...taken]);
}

/** Like `undoParts`, as one command. For log version 2. */
export function wholeUndo(args: readonly Buffer[], reply: Buffer): readonly Buffer[] | undefined {
  return hasElements(reply) ? knownCommand(args)!.blocking!.undo?.(args, [...stringsIn(reply)]) : undefined;
}

/** Makes a result of `undoParts` spare the members that a client has added again since the pop. */
function keepingNewScores(push: readonly Buffer[]): readonly Buffer[] {
  return isKeyword(push[0]!, 'zadd') ? push.toSpliced(2, 0, NX) : push;
}

/**
 * Runs a blocking pop, and passes each of its `undoParts` to `store`, encoded for `pushBack`. From log version 3 on.
 *
 * @returns the reply of the pop.
 */
export function* popAndRecord(
  { dataset }: CommandKeys,
  args: readonly Buffer[],
  run: RunCommand,
  store: (part: Buffer, index: number) => Steps<unknown>,
): Steps<Buffer> {
  // The pop may delete the key, and its expiry with it.
  const key = awaitedBy(args)?.keys.find(each => dataset.has(each));
  const expiryAtMs = (key && dataset.find(key)?.expiryAtMs) ?? NEVER;
  const ttl = expiryAtMs === NEVER ? [] : [Buffer.from(String(Math.ceil(expiryAtMs - dataset.shared.nowMs)))];
  const reply = yield* run(args);
  let index = 0;
  for (const push of undoParts(args, reply)) yield* store(encodeCommand([...ttl, ...push]), index++);
  return reply;
}

/** Elements could not be pushed back, because their key now has another type. */
export interface RefusedPush {
  readonly key: Buffer;
  /** Without the RESP framing. */
  readonly error: string;
}

/** The warning about elements that were neither delivered nor pushed back. */
export const MAY_HAVE_LOST = 'elements that were taken for a disconnected client may not have been put back';

/**
 * Pushes back the elements of a recorded part. If that recreates their key, it gets the TTL that it had at the pop.
 *
 * @param part as `encodeCommand`: from log version 3 on the TTL in milliseconds, if there was one; then the push.
 * Anything else is ignored.
 */
export function* pushBack({ dataset }: CommandKeys, part: Buffer, run: RunCommand): Steps<RefusedPush | undefined> {
  const isCurrent = dataset.context.logVersion >= SINCE.undoRecords;
  const push = decodeCommand(part);
  const ttl = isCurrent && parseInteger(push[0] ?? NO_BYTES) !== undefined ? push.shift() : undefined;
  const command = push.length > 0 ? knownCommand(push) : undefined;
  if (!PUSHES.has(command?.name) || !command!.acceptsArgumentCount(push.length)) return undefined;
  const key = push[1]!;
  const isNew = !dataset.has(key);
  const reply = yield* run(isCurrent ? keepingNewScores(push) : push);
  if (isNew && ttl !== undefined) yield* run([PEXPIRE, key, ttl]);
  return isErrorReply(reply) ? { key, error: errorIn(reply)! } : undefined;
}

/** The key to which `pushBack` returns the elements. */
export function keyOfPart(part: Buffer): Buffer {
  const push = decodeCommand(part);
  return push[parseInteger(push[0]!) === undefined ? 1 : 2]!;
}

const out = new ByteWriter();

/** Each argument is prefixed with its length (u32). */
export function encodeCommand(args: readonly Buffer[]): Buffer {
  out.reset();
  for (const argument of args) out.bytes(argument);
  return Buffer.from(out.view());
}

/** Empty if the bytes are no result of `encodeCommand`. */
function decodeCommand(bytes: Buffer): Buffer[] {
  const input = readerOf(bytes);
  const args: Buffer[] = [];
  try {
    while (input.remaining > 0) args.push(input.bytes());
  } catch (error) {
    if (error instanceof MalformedMessageError) return [];
    throw error;
  }
  return args;
}
