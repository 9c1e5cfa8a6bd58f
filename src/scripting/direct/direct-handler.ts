import type { CommandKeys } from '../../commands/execution/command-keys.ts';
import { REPLY_COPIES } from '../../lib/copy-factors.ts';
import { keepShape } from '../../lib/keep-shape.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { decimalLength } from '../../protocol/resp/decimal.ts';
import { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { copyOf } from '../lua/stack-reader.ts';

/**
 * A second handler for the usual form of a command, which returns its reply to a compiled script without encoding it.
 *
 * Other replicas may run the command's own handler instead. So this one must make the same changes in the same order,
 * visit as many elements, and miss the same keys.
 *
 * @returns `DECLINED` for anything unusual, before it has changed or visited anything. Until then it may also throw a
 * `CommandError`.
 */
export type DirectHandler = (keys: CommandKeys, args: readonly Buffer[]) => DirectResult;

/** By the command's name. */
export type DirectHandlers = Readonly<Record<string, DirectHandler>>;

/** A string that never changes, or nil. */
export type Bulk = Buffer | null;
/** A `string` is a bulk string in ASCII. */
export type DirectValue = typeof OK | number | string | Bulk | Bulk[];
export type DirectResult = DirectValue | typeof DECLINED;

export const OK = true;
export const DECLINED = undefined;

/** The limit on the arguments of a call, and on the fields in a reply. It is far below a time slice. */
export const MAX_ELEMENTS = 128;
/** The limit on the total length of a reply's strings. */
export const MAX_BULK_BYTES = 16 << 10;
/** More than the working memory of any such reply, with its framing. */
const MIN_FREE_BYTES = 4 * REPLY_COPIES * MAX_BULK_BYTES;

/**
 * Runs a handler and commits its changes. Direct handlers publish no keyspace events, do not count their replies as
 * working memory, and leave errors to the command's own handler.
 */
export function tryDirect(handler: DirectHandler, keys: CommandKeys, args: readonly Buffer[]): DirectResult {
  if (keys.events !== undefined || args.length > MAX_ELEMENTS || keys.logVersion < SINCE.workingLimits) return DECLINED;
  if (!keys.memory.fits(MIN_FREE_BYTES)) return DECLINED;
  try {
    const value = handler(keys, args);
    keys.commit();
    keys.dataset.store.releaseCursor();
    return value;
  } catch (error) {
    if (error instanceof CommandError && !keys.dataset.collections.hasChanges) return DECLINED;
    throw error;
  }
}

/** Copies a view of stored bytes. */
export function bulkOf(stored: Buffer | undefined): Bulk | typeof DECLINED {
  if (stored === undefined) return null;
  return stored.length > MAX_BULK_BYTES ? DECLINED : copyOf(stored, 0, stored.length);
}

/** Stands for a reply in RESP2. */
export class DirectReply {
  readonly value: DirectValue;

  constructor(value: DirectValue) {
    this.value = value;
  }

  /** The length of `encode()`. */
  get length(): number {
    return lengthOf(this.value);
  }

  encode(): Buffer {
    write(this.value);
    return out.takeCopy();
  }
}

function lengthOf(value: DirectValue): number {
  if (value === OK || value === null) return '+OK\r\n'.length;
  if (typeof value === 'number') return headerLength(value);
  if (!Array.isArray(value)) return headerLength(value.length) + value.length + '\r\n'.length;
  let length = headerLength(value.length);
  for (let i = 0; i < value.length; i++) length += lengthOf(value[i]!);
  return length;
}

function headerLength(integer: number): number {
  return ':\r\n'.length + decimalLength(integer);
}

const out = new ReplyWriter();

function write(value: DirectValue): void {
  if (value === OK) out.ok();
  else if (value === null) out.nullBulk();
  else if (typeof value === 'number') out.integer(value);
  else if (typeof value === 'string') out.bulkString(value);
  else if (!Array.isArray(value)) out.bulk(value);
  else {
    out.array(value.length);
    for (const element of value) write(element);
  }
}

keepShape(new DirectReply(null));
