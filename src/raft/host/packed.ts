import { Packr } from 'msgpackr';
import { assert } from '../../lib/assert.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Entry } from '../entry.ts';
import type { Message } from '../messages.ts';

/** Plain values as MessagePack, for the group's log, its snapshots and topologies. */
const packr = new Packr({ useRecords: false, mapsAsObjects: true });

/** A command of this size is not copied on its way to the disk or the bus. */
export const LARGE_COMMAND_BYTES = 128 << 10;

/** MessagePack's type bytes for binary data with a length of one and of four bytes. */
const BIN_8 = 0xc4;
const BIN_32 = 0xc6;

/** One MessagePack value: `head`, then `tail`, which is a large command by reference. */
export interface Packed {
  /** As from `packToView`. */
  readonly head: Uint8Array;
  readonly tail?: Uint8Array;
}

export function pack(value: unknown): Uint8Array {
  return new Uint8Array(packToView(value));
}

/** Like `pack`, without a copy. The result never changes, but pins a larger buffer, so it should not be kept. */
export function packToView(value: unknown): Buffer {
  return packr.pack(value);
}

export function packEntry(entry: Entry): Packed {
  return isLarge(entry) ? packBefore(withDataLast(entry), entry.data) : { head: packToView(entry) };
}

/** Only a large command that is alone in its message is not copied. Raft sends the largest ones so. */
export function packMessage(message: Message): Packed {
  if (message.type === 'append' && message.entries.length === 1) {
    const [entry] = message.entries;
    if (isLarge(entry!)) return packBefore(withLast(message, 'entries', [withDataLast(entry)]), entry.data);
  } else if (message.type === 'forward' && message.commands.length === 1) {
    const [command] = message.commands;
    if (isLarge(command!)) return packBefore(withLast(message, 'commands', [withDataLast(command)]), command.data);
  }
  return { head: packToView(message) };
}

function isLarge<T extends object>(value: T): value is T & { readonly data: Uint8Array } {
  return 'data' in value && (value.data as Uint8Array).length >= LARGE_COMMAND_BYTES;
}

function withDataLast(value: { readonly data: Uint8Array }): object {
  return withLast(value, 'data', NO_BYTES);
}

/** Replaces a field, and moves it to the end. */
function withLast(value: object, name: string, field: unknown): object {
  return { ...Object.fromEntries(Object.entries(value).filter(([each]) => each !== name)), [name]: field };
}

/** Packs a value that ends with empty binary data, as if that were `tail`. */
function packBefore(value: object, tail: Uint8Array): Packed {
  const packed = packToView(value);
  assert(packed.at(-2) === BIN_8 && packed.at(-1) === 0, 'Cannot pack a command: it is not the last field');
  const head = Buffer.concat([packed.subarray(0, -2), Buffer.of(BIN_32, 0, 0, 0, 0)]);
  head.writeUInt32BE(tail.length, head.length - 4);
  return { head, tail };
}

/** Decodes the result of `pack`; undefined if malformed. The caller may reuse `bytes`. */
export function unpack(bytes: Uint8Array): unknown {
  return unpackInPlace(Buffer.from(bytes));
}

/** Like `unpack`, but binary data in the result is a view of `bytes`. */
export function unpackInPlace(bytes: Buffer): unknown {
  try {
    return packr.unpack(bytes);
  } catch {
    return undefined;
  }
}
