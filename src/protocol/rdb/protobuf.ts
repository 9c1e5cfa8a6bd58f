import { RdbFormatError } from './rdb-error.ts';
import { RdbInput } from './rdb-input.ts';

const VARINT = 0;
const FIXED_64 = 1;
const BYTES = 2;
const FIXED_32 = 5;

/** A message in the wire format of Protocol Buffers. Fields are read by number, and a missing one has its default. */
export class ProtobufMessage {
  readonly #fields = new Map<number, (number | Buffer)[]>();

  /** @throws RdbFormatError */
  constructor(bytes: Buffer) {
    for (const input = new RdbInput(bytes); input.remaining > 0;) {
      const tag = readVarint(input);
      const values = this.#fields.get(tag >>> 3) ?? [];
      values.push(readValue(input, tag & 7));
      this.#fields.set(tag >>> 3, values);
    }
  }

  integer(field: number): number {
    return this.#fields.get(field)?.findLast(value => typeof value === 'number') ?? 0;
  }

  /** Undefined if it is missing. */
  float(field: number): number | undefined {
    return this.#bytes(field)
      .findLast(({ length }) => length === 4)
      ?.readFloatLE();
  }

  /** In latin1. */
  text(field: number): string {
    return this.texts(field).at(-1) ?? '';
  }

  texts(field: number): string[] {
    return this.#bytes(field).map(bytes => bytes.toString('latin1'));
  }

  /** Undefined if it is missing. @throws RdbFormatError */
  message(field: number): ProtobufMessage | undefined {
    return this.messages(field).at(-1);
  }

  /** @throws RdbFormatError */
  messages(field: number): ProtobufMessage[] {
    return this.#bytes(field).map(bytes => new ProtobufMessage(bytes));
  }

  #bytes(field: number): Buffer[] {
    return this.#fields.get(field)?.filter(value => typeof value === 'object') ?? [];
  }
}

function readValue(input: RdbInput, wireType: number): number | Buffer {
  if (wireType === VARINT) return readVarint(input);
  if (wireType === BYTES) return input.raw(readVarint(input));
  if (wireType === FIXED_32 || wireType === FIXED_64) return input.raw(wireType === FIXED_32 ? 4 : 8);
  throw new RdbFormatError(`a field of Protocol Buffers cannot have the wire type ${wireType}`);
}

function readVarint(input: RdbInput): number {
  for (let value = 0, shift = 0; shift < 70; shift += 7) {
    const byte = input.u8();
    value += (byte & 127) * 2 ** shift;
    if (byte < 128) return value;
  }
  throw new RdbFormatError('an integer of Protocol Buffers has at most 10 bytes');
}
