import type { RegisteredCommand } from '../../../commands/core/registered-command.ts';
import { NO_WORKING_LIMITS } from '../../../lib/working-memory.ts';
import { parseInteger } from '../../../protocol/resp/int64.ts';
import type { Dataset, ValueSize } from '../../../types/dataset/dataset.ts';

/** The reply bytes of one entry. */
const MAX_BYTES = 64 << 20;
/** The elements that the writes of one entry visit: about a tenth of a second. */
const MAX_ELEMENTS = 250_000;
/** The keys and values that one entry stores, from log version 5 on. The next entry's flush has to write them. */
const MAX_STORED_BYTES = 8 << 20;
/** Most reads of a large collection return a small part of it, so an entry has room for at least eight of them. */
const MAX_COLLECTION_SHARE = 1 / 8;
/** Any request may need all the working memory, so those before it in the entry may leave only this share in use. */
const WORKING_SHARE = 1 / 16;

/** Reads outside the log cannot pause, so a batch of them gets only this share of an entry's time. */
const LOCAL_SHARE = 0.1;

const RETURN_WHOLE_VALUES: ReadonlySet<string> = new Set([
  'get',
  'mget',
  'dump',
  'lcs',
  'hgetall',
  'hvals',
  'smembers',
]);

/**
 * Bounds the time and the reply memory of one log entry. Once the budget is spent, the entry's remaining requests do not
 * run, and their node proposes them again, in turn with its other clients.
 *
 * All replicas must stop at the same request. Only the replica that replies runs reads, so a read is charged by the
 * size of its keys, which all replicas know. Before log version 4 only scripts are charged.
 */
export class EntryBudget {
  readonly maxReplyBytes: number;
  readonly #maxStoredBytes: number;
  /** The fraction that has been used. */
  #used = 0;
  readonly #limit: number;

  /**
   * @param isLocal whether the batch runs outside the log.
   * @param shards those of the keyspace. A node may run a batch for each of them at once.
   */
  constructor(isLocal: boolean, { totalBytes } = NO_WORKING_LIMITS, shards = 1) {
    const workingBytes = (WORKING_SHARE * totalBytes) / shards;
    this.maxReplyBytes = Math.min(MAX_BYTES, workingBytes);
    this.#maxStoredBytes = Math.min(MAX_STORED_BYTES, workingBytes);
    this.#limit = isLocal ? LOCAL_SHARE : 1;
  }

  get isSpent(): boolean {
    return this.#used >= this.#limit;
  }

  exhaust(): void {
    this.#used += this.#limit;
  }

  /** @param share as `Execution.share`. */
  chargeScripts(share: number): void {
    this.#used += share;
  }

  chargeWork(replyBytes: number, visitedElements: number): void {
    this.#used += replyBytes / this.maxReplyBytes + visitedElements / MAX_ELEMENTS;
  }

  chargeStored(bytes: number): void {
    this.#used += bytes / this.#maxStoredBytes;
  }

  chargeRead(dataset: Dataset, command: RegisteredCommand, args: readonly Buffer[]): void {
    for (const index of command.keyIndexes(args)) {
      const size = dataset.valueSizeOf(args[index]!);
      if (size !== undefined) this.#used += replyBytesOf(command, args, size, this.maxReplyBytes) / this.maxReplyBytes;
    }
  }
}

/** An estimate of how much of a value the read returns. */
function replyBytesOf(
  command: RegisteredCommand,
  args: readonly Buffer[],
  { bytes, elements }: ValueSize,
  maxReplyBytes: number,
): number {
  if (RETURN_WHOLE_VALUES.has(command.name)) return bytes;
  if (command.name === 'getrange' || command.name === 'substr') {
    const [start = 0, end = -1] = [parseInteger(args[2]!), parseInteger(args[3]!)];
    const offsetOf = (index: number): number => Math.min(index < 0 ? bytes + index : index, bytes);
    return Math.max(0, offsetOf(end) - Math.max(0, offsetOf(start)));
  }
  if (elements === undefined) return 0;
  // A fast command reads at most one element for each argument.
  const share = command.has('fast') ? Math.min(args.length / elements, 1) : 1;
  return Math.min(share * bytes, Math.max(MAX_COLLECTION_SHARE * maxReplyBytes, bytes / elements));
}
