import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { readNatural, readStamp } from '../../engine-host/wire/checked-reads.ts';
import { checked, list, natural, struct, u32, type ValueOf } from '../../engine-host/wire/fields.ts';
import { type Encoded, endMessage, MessageType } from '../../engine-host/wire/message-type.ts';
import type { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import type { KnownVersion } from '../../storage/records/versions.ts';
import { layout } from './layout.ts';
import type { Replicated } from './replica-messages.ts';

/** The version of a string, or the digest of the fields of a key that has no record of its own. */
export type ReadVersion =
  | { readonly key: Buffer; readonly version: KnownVersion; readonly fields?: undefined }
  | { readonly key: Buffer; readonly version: undefined; readonly fields: Digest };

/** Coordinator to replica: a request to confirm that it holds exactly these versions. */
export interface BatchedRead {
  readonly id: number;
  readonly epoch: number;
  readonly db: number;
  readonly keys: readonly ReadVersion[];
}

/** Replica to coordinator: confirms all versions except those at the indexes in `others`, which ascend. */
export const BatchedReadReply = layout(
  MessageType.batchedReadReply,
  checked(struct({ id: natural, others: list(u32, u32) }), ({ others }) =>
    others.every((index, i) => i === 0 || index > others[i - 1]!) ? undefined : 'its indexes do not ascend',
  ),
);
export type BatchedReadReply = ValueOf<typeof BatchedReadReply>;

/** Builds a batched read. Unlike other encoders it has its own buffer, because other messages are encoded meanwhile. */
export class BatchedReadWriter {
  readonly #records: RecordCodec;
  readonly #out = new ByteWriter(512);

  constructor(records: RecordCodec) {
    this.#records = records;
  }

  get byteLength(): number {
    return this.#out.length;
  }

  begin(id: number, epoch: number, db: number): void {
    this.#out.reset();
    this.#out.u8(MessageType.batchedRead);
    this.#out.natural(id);
    this.#out.u32(epoch);
    this.#out.u8(db);
  }

  /** @param version without the mark of a counter, which not every node can read. */
  add(key: Uint8Array, version: KnownVersion | undefined, fields?: Digest): void {
    this.#out.bytes(key);
    this.#records.writeDots(this.#out, version);
    if (fields !== undefined) for (const word of fields) this.#out.u32(word);
  }

  end(): Encoded {
    return endMessage(this.#out);
  }
}

/** Starts after the type byte. */
export function decodeBatchedRead(input: ByteReader, records: RecordCodec): BatchedRead {
  const id = readNatural(input, 'an operation number');
  const epoch = input.u32();
  const db = input.u8();
  const keys: ReadVersion[] = [];
  do {
    const key = input.bytes();
    const version = records.readDots(input);
    keys.push(version === undefined ? { key, version, fields: [input.u32(), input.u32()] } : { key, version });
  } while (input.remaining > 0);
  return { id, epoch, db, keys };
}

/** Builds a message of parts in its own buffer, because other messages are encoded meanwhile. */
export class BatchWriter {
  readonly #type: number;
  readonly #out = new ByteWriter(512);
  #isEmpty = true;

  constructor(type: number) {
    this.#type = type;
  }

  get byteLength(): number {
    return this.#isEmpty ? 0 : this.#out.length;
  }

  /** The writer for the next part. */
  next(): ByteWriter {
    if (this.#isEmpty) {
      this.#out.reset();
      this.#out.u8(this.#type);
      this.#isEmpty = false;
    }
    return this.#out;
  }

  /** The message, which is valid until `next` begins another. */
  take(): Encoded {
    this.#isEmpty = true;
    return endMessage(this.#out);
  }
}

/** Writes a part of `stored`, which stands for a `Replicated` with that status and nothing unobserved. */
export function writeStored(out: ByteWriter, id: number, stamp: Stamp): void {
  out.natural(id);
  out.natural(stamp);
}

export function readStored(input: ByteReader): Replicated {
  return { id: readNatural(input, 'an operation number'), status: 'stored', stamp: readStamp(input) };
}

export const FORWARD_TYPES: readonly number[] = [
  MessageType.forward,
  MessageType.forwardReply,
  MessageType.sessionForward,
  MessageType.sessionForwardReply,
];

/** By message type: 1 if a batch may contain it. */
const IS_BATCHED = new Uint8Array(256);
const { replicate, replicateDelta, replicated, stored, relay } = MessageType;
for (const type of [replicate, replicateDelta, replicated, stored, relay, ...FORWARD_TYPES]) IS_BATCHED[type] = 1;

/** The prefix of each message in a batch. */
export const PART_LENGTH_BYTES = 4;

/** The lengths of a batch's messages. Only their types are validated. */
export function decodeBatchedWrites(input: ByteReader): readonly number[] {
  const lengths: number[] = [];
  do {
    const length = input.u32();
    if (length === 0 || IS_BATCHED[input.u8()] === 0)
      throw new MalformedMessageError('Cannot read a write batch: it contains another message type');
    input.discard(length - 1);
    lengths.push(length);
  } while (input.remaining > 0);
  return lengths;
}
