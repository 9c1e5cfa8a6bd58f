import { RdbFormatError } from './rdb-error.ts';
import { LZF, type RdbInput } from './rdb-input.ts';
import { RdbOutput } from './rdb-output.ts';

/** The type byte of a module value. Its type's ID follows, then fields that each begin with their kind, then `END`. */
export const MODULE_VALUE = 7;

const END = 0;
const SIGNED = 1;
const UNSIGNED = 2;
const FLOAT = 3;
const DOUBLE = 4;
const STRING = 5;

/** An integer, a float or a string. */
export type ModuleField = bigint | number | Buffer;

/** To write a string, give its length and then its bytes in any number of parts. Undefined is a chance to yield. */
export type ModuleOutput = bigint | number | { readonly stringBytes: number } | Buffer | undefined;

/** Stored as 9 characters of 6 bits each, above a 10-bit version. */
export interface ModuleTypeId {
  readonly name: string;
  readonly version: number;
}

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** More than any supported type has. */
const MAX_FIELDS = 10_000;

export function readModuleTypeId(input: RdbInput): ModuleTypeId {
  const id = input.uint64();
  const letters = Array.from({ length: 9 }, (_, i) => LETTERS[Number((id >> BigInt(58 - 6 * i)) & 63n)]);
  return { name: letters.join(''), version: Number(id & 1023n) };
}

/** @returns undefined at the end of the value. */
export function readModuleField(input: RdbInput): ModuleField | undefined {
  const kind = input.length();
  switch (kind) {
    case END:
      return undefined;
    case SIGNED:
    case UNSIGNED:
      return input.uint64();
    case FLOAT:
      return input.raw(4).readFloatLE();
    case DOUBLE:
      return input.double();
    case STRING:
      return input.longString();
    default:
      throw new RdbFormatError(`a module cannot store values of kind ${kind}`);
  }
}

/** Reads a field without decompressing it, if it is a compressed string. Otherwise it consumes nothing. */
export function readCompressedField(input: RdbInput): { readonly length: number; readonly bytes: Buffer } | undefined {
  const start = input.at;
  if (input.length() === STRING && input.u8() === LZF) {
    const compressedLength = input.length();
    return { length: input.length(), bytes: input.raw(compressedLength) };
  }
  input.at = start;
  return undefined;
}

/** Skips one field of a module's data. @returns whether more follows. */
export function skipModulePart(input: RdbInput): boolean {
  return readModuleField(input) !== undefined;
}

/** Collects the fields of one value. */
export class ModuleFields {
  readonly all: ModuleField[] = [];
  /** The total length of the strings. */
  bytes = 0;

  /** @param field undefined at the end of the value. @returns whether more follows. */
  add(field: ModuleField | undefined): boolean {
    if (field === undefined) return false;
    if (this.all.push(field) > MAX_FIELDS) throw new RdbFormatError('a module value has too many fields');
    if (typeof field === 'object') this.bytes += field.length;
    return true;
  }
}

const PART_BYTES = 256 << 10;

/** Encodes what follows the type byte. Yields undefined after each time slice. */
export function* moduleValueParts(
  { name, version }: ModuleTypeId,
  fields: Iterable<ModuleOutput>,
): Generator<Uint8Array | undefined, void> {
  const out = new RdbOutput();
  out.count(
    ([...name].reduce((id, letter) => (id << 6n) | BigInt(LETTERS.indexOf(letter)), 0n) << 10n) | BigInt(version),
  );
  for (const field of fields) {
    if (field === undefined) yield;
    else writeField(out, field);
    if (out.length < PART_BYTES) continue;
    yield Buffer.from(out.view());
    out.reset();
    yield;
  }
  out.count(END);
  yield out.view();
}

function writeField(out: RdbOutput, field: NonNullable<ModuleOutput>): void {
  if (Buffer.isBuffer(field)) out.raw(field);
  else if (typeof field === 'number') {
    out.count(DOUBLE);
    out.double(field);
  } else {
    out.count(typeof field === 'bigint' ? UNSIGNED : STRING);
    out.count(typeof field === 'bigint' ? field : field.stringBytes);
  }
}
