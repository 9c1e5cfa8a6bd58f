import { Crc64 } from './crc64.ts';
import { EXPIRING_HASH, EXPIRING_HASH_VERSION } from './expiring-hashes.ts';
import { SINCE_8_8, SINCE_8_8_VERSION } from './streams.ts';
import { TEMPLATE_VERSION } from './template-hashes.ts';

/** The footer of a `DUMP` payload: the RDB version in 2 bytes, and the checksum of everything before it. */
const FOOTER_BYTES = 10;
const CHECKSUM_BYTES = 8;

/** The RDB version of Redis 7.0. */
export const WRITTEN_VERSION = 10;

/** The versions of the value types that Redis 7.0 lacks. */
const LATER_VERSIONS: Readonly<Record<number, number>> = {
  [EXPIRING_HASH]: EXPIRING_HASH_VERSION,
  [SINCE_8_8]: SINCE_8_8_VERSION,
};

/** The checksum is computed in blocks, so that it can be time-sliced. */
const BLOCK_BYTES = 1024;

/** A `DUMP` payload, with its incrementally computed checksum. */
export class Payload {
  readonly bytes: Buffer;
  readonly #checksum = new Crc64();

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  /**
   * A payload without its checksum.
   *
   * @param encoding the value's type byte.
   * @param value the encoded value, in chunks.
   */
  static of(encoding: number, value: readonly Uint8Array[]): Payload {
    return Payload.containing([Buffer.of(encoding), ...value], LATER_VERSIONS[encoding]);
  }

  /** Like `of`, for any number of values, each preceded by its type byte. */
  static containing(values: readonly Uint8Array[], version = WRITTEN_VERSION): Payload {
    return new Payload(Buffer.concat([...values, Buffer.of(version, 0), NO_CHECKSUM]));
  }

  /** The number of blocks that the checksum covers. */
  get blocks(): number {
    return Math.ceil(this.#end / BLOCK_BYTES);
  }

  /** Adds the next blocks to the checksum, in order. */
  addBlocks(from: number, to: number): void {
    this.#checksum.add(this.bytes, from * BLOCK_BYTES, Math.min(to * BLOCK_BYTES, this.#end));
  }

  /** Writes the checksum. Call this after all blocks were added. */
  seal(): Buffer {
    this.#checksum.value.copy(this.bytes, this.#end);
    return this.bytes;
  }

  /** Valid after all blocks were added. */
  get hasValidChecksum(): boolean {
    return this.bytes.length >= FOOTER_BYTES && this.#checksum.value.equals(this.bytes.subarray(this.#end));
  }

  /** Redis 8.10 replicates `HIMPORT SET` as a `RESTORE` with zeros in place of the checksum. */
  get omitsChecksum(): boolean {
    return this.version === TEMPLATE_VERSION && NO_CHECKSUM.equals(this.bytes.subarray(this.#end));
  }

  /** The RDB version in the footer; 0 if there is no footer. */
  get version(): number {
    const { length } = this.bytes;
    return length < FOOTER_BYTES ? 0 : this.bytes.readUInt16LE(length - FOOTER_BYTES);
  }

  /** The type byte and the value, without the footer. */
  get value(): Buffer {
    return this.bytes.subarray(0, this.bytes.length - FOOTER_BYTES);
  }

  get #end(): number {
    return Math.max(0, this.bytes.length - CHECKSUM_BYTES);
  }
}

const NO_CHECKSUM = Buffer.alloc(CHECKSUM_BYTES);
