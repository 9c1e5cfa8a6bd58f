import { totalLength } from '../../lib/sum.ts';
import type { BacklenForm } from './backlen.ts';
import { ListpackBuilder } from './listpack-builder.ts';
import { RdbOutput } from './rdb-output.ts';
import { type Idempotency, type ProducedMessage, SAME_FIELDS, SINCE_8_8, type StreamState } from './streams.ts';
import { countOf, ENCODING } from './value-output.ts';

/** Redis starts a new node when one has this many entries, or would have this many bytes. */
export const MAX_NODE_ENTRIES = 100;
export const MAX_NODE_BYTES = 4096;
/** A node's header: the counts of its live and deleted entries. */
const COUNTS_BYTES = 4;
const NODE_SPARE_BYTES = 512;

/** Writes the value of a stream as Redis 7.0 or 8.8 does, in the order of `StreamPart`. */
export class StreamOutput {
  readonly #nodes = new RdbOutput();
  #nodeCount = 0;
  #node: StreamNode | undefined;
  readonly #rest: RdbOutput;
  /** The value's type byte. */
  readonly encoding: number;
  readonly backlenForm: BacklenForm;

  /**
   * @param isRedis88 whether the stream may have released entries, and ends with its producers.
   * @param backlenForm by default, the form of the first release that reads the type.
   * @param rest takes what follows the nodes, for a caller that writes those itself.
   */
  constructor(isRedis88 = false, backlenForm: BacklenForm = isRedis88 ? 'minimal' : 'padded', rest = new RdbOutput()) {
    this.backlenForm = backlenForm;
    this.#rest = rest;
    this.encoding = isRedis88 ? SINCE_8_8 : ENCODING.stream;
  }

  /** @param pairs alternating field names and values. */
  addEntry(id: bigint, pairs: readonly Buffer[]): void {
    const bytes = totalLength(pairs);
    if (this.#node === undefined || !this.#node.fits(bytes)) {
      this.#endNode();
      this.#node = new StreamNode(id, pairs, this.backlenForm);
    }
    this.#node.add(id, pairs);
  }

  /** @param firstId 0 if there is no entry. */
  setState(
    { length, lastId, maxDeletedId, entriesAdded }: Omit<StreamState, 'kind'>,
    firstId: bigint,
    groupCount: number,
  ): void {
    this.#endNode();
    this.#rest.count(length);
    for (const id of [lastId, firstId, maxDeletedId]) this.#writeId(id);
    this.#rest.count(entriesAdded);
    this.#rest.count(groupCount);
  }

  /** Must be followed by the group's pending entries, then by its consumer count. */
  addGroup(name: Buffer, lastId: bigint, entriesRead: bigint, pendingCount: number): void {
    this.#rest.string(name);
    this.#writeId(lastId);
    this.#rest.count(BigInt.asUintN(64, entriesRead));
    this.#rest.count(pendingCount);
  }

  addPending(id: bigint, deliveredMs: number, deliveries: bigint): void {
    this.addPendingId(id);
    this.#rest.littleEndian(deliveredMs, 8);
    this.#rest.count(deliveries);
  }

  addConsumerCount(count: number): void {
    this.#rest.count(count);
  }

  /** Must be followed by the IDs of the consumer's pending entries. */
  addConsumer(name: Buffer, seenMs: number, pendingCount: number, activeMs = seenMs): void {
    this.#rest.string(name);
    this.#rest.littleEndian(seenMs, 8);
    if (this.encoding === SINCE_8_8) this.#rest.littleEndian(activeMs, 8);
    this.#rest.count(pendingCount);
  }

  addPendingId(id: bigint): void {
    this.#rest.raw(idBytes(id));
  }

  /** @param released in the order of their release. */
  endGroup(released: readonly { readonly id: bigint }[]): void {
    if (this.encoding !== SINCE_8_8) return;
    this.#rest.count(released.length);
    for (const { id } of released) this.addPendingId(id);
  }

  beginProducers({ durationSeconds, maxSize }: Idempotency, producerCount: number): void {
    for (const count of [durationSeconds, maxSize, producerCount]) this.#rest.count(count);
  }

  /** Must be followed by the producer's messages. */
  addProducer(name: Buffer, messageCount: number): void {
    this.#rest.string(name);
    this.#rest.count(messageCount);
  }

  addMessage({ message, id }: ProducedMessage): void {
    this.#rest.string(message);
    this.#writeId(id);
  }

  endProducers({ added, duplicates }: Idempotency): void {
    this.#rest.count(added);
    this.#rest.count(duplicates);
  }

  finish(): readonly Uint8Array[] {
    return [countOf(this.#nodeCount), this.#nodes.view(), this.#rest.view()];
  }

  #endNode(): void {
    if (this.#node === undefined) return;
    this.#node.writeTo(this.#nodes);
    this.#nodeCount++;
    this.#node = undefined;
  }

  #writeId(id: bigint): void {
    this.#rest.count(id >> 64n);
    this.#rest.count(BigInt.asUintN(64, id));
  }
}

/** A listpack of entries, which omit field names that equal the first entry's. `streams.ts` reads them. */
export class StreamNode {
  readonly id: bigint;
  readonly #names: readonly Buffer[];
  readonly #elements: ListpackBuilder;
  #count = 0;

  constructor(id: bigint, pairs: readonly Buffer[], backlenForm: BacklenForm) {
    this.id = id;
    this.#elements = new ListpackBuilder(MAX_NODE_BYTES + NODE_SPARE_BYTES, backlenForm);
    this.#names = namesIn(pairs).map(name => Buffer.from(name));
    this.#elements.addInteger(BigInt(this.#names.length));
    for (const name of this.#names) this.#elements.add(name);
    this.#elements.addInteger(0n);
  }

  fits(bytes: number): boolean {
    return this.#count < MAX_NODE_ENTRIES && this.#elements.byteLength + COUNTS_BYTES + bytes < MAX_NODE_BYTES;
  }

  add(id: bigint, pairs: readonly Buffer[]): void {
    const names = namesIn(pairs);
    const hasSameFields = names.length === this.#names.length && names.every((name, i) => name.equals(this.#names[i]!));
    const elements = this.#elements;
    const start = elements.size;
    elements.addInteger(hasSameFields ? SAME_FIELDS : 0n);
    elements.addInteger(BigInt.asIntN(64, (id >> 64n) - (this.id >> 64n)));
    elements.addInteger(BigInt.asIntN(64, id - this.id));
    if (!hasSameFields) elements.addInteger(BigInt(names.length));
    for (const [i, item] of pairs.entries()) if (!hasSameFields || i % 2 === 1) elements.add(item);
    elements.addInteger(BigInt(elements.size - start));
    this.#count++;
  }

  writeTo(out: RdbOutput): void {
    const counts = new ListpackBuilder(COUNTS_BYTES);
    counts.addInteger(BigInt(this.#count));
    counts.addInteger(0n);
    out.string(idBytes(this.id));
    out.string(counts.finish(this.#elements));
  }
}

function namesIn(pairs: readonly Buffer[]): readonly Buffer[] {
  return pairs.filter((_, i) => i % 2 === 0);
}

/** 16 bytes, big-endian, so that IDs sort bytewise. */
function idBytes(id: bigint): Buffer {
  const bytes = Buffer.allocUnsafe(16);
  bytes.writeBigUInt64BE(id >> 64n);
  bytes.writeBigUInt64BE(BigInt.asUintN(64, id), 8);
  return bytes;
}
