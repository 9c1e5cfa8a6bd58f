import { CommandError } from '../../protocol/resp/command-error.ts';
import type { CommandMemory } from '../../types/dataset/command-memory.ts';
import { ELEMENT_BYTES, requireMemory } from '../../types/dataset/require-memory.ts';
import type { DatasetContext } from '../core/context.ts';
import { sortInSlices } from '../core/incremental-sort.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { ValueCopies } from '../core/value-copies.ts';
import { MAX_REPLY_BYTES, replyTooLong } from '../syntax/errors.ts';
import { beginMembers, writeMember } from './sorted-set-command.ts';

/**
 * Collects copies of members with their scores, in any order, for a reply or a new sorted set. Long operations are
 * time-sliced.
 */
export class ScoredMembers {
  readonly #members: ValueCopies;
  readonly #scores: Float64Array;
  #isSorted = true;

  constructor(memory: CommandMemory, capacity: number) {
    memory.hold(Float64Array.BYTES_PER_ELEMENT * capacity);
    this.#members = new ValueCopies(memory, capacity, Number.POSITIVE_INFINITY);
    this.#scores = new Float64Array(capacity);
  }

  get size(): number {
    return this.#members.size;
  }

  add(member: Buffer, score: number): void {
    const last = this.size;
    this.#members.add(member);
    this.#scores[last] = score;
    if (last > 0 && this.#isBefore(last, last - 1)) this.#isSorted = false;
  }

  memberAt(index: number): Buffer {
    return this.#members.at(index)!;
  }

  scoreAt(index: number): number {
    return this.#scores[index]!;
  }

  /** Also marks the members as unsorted. */
  setScore(index: number, score: number): void {
    this.#scores[index] = score;
    this.#isSorted = false;
  }

  /** Replies with the members in sorted-set order. @throws CommandError if the reply would be too long. */
  reply(context: DatasetContext, withScores: boolean): void {
    const { byteLength } = this.#members;
    if (byteLength > MAX_REPLY_BYTES) throw new CommandError(replyTooLong(MAX_REPLY_BYTES, byteLength));
    if (this.#isSorted) return this.#replyInOrder(context, withScores, index => index);
    const compare = (a: number, b: number): number => (this.#isBefore(a, b) ? -1 : 1);
    sortInSlices(context.keys, this.size, compare, sorted =>
      this.#replyInOrder(context, withScores, index => sorted[index]!),
    );
  }

  #replyInOrder(context: DatasetContext, withScores: boolean, indexOf: (rank: number) => number): void {
    const { keys, reply } = context;
    beginMembers(reply, this.size, withScores);
    eachInSlices(keys, this.size, rank => {
      const index = indexOf(rank);
      writeMember(context, this.#members.at(index)!, this.#scores[index]!, withScores);
    });
  }

  /**
   * Stores the members under the key, or deletes it if there are none, and replies with their number.
   *
   * @throws CommandError if they exceed the memory limit.
   */
  store({ keys, reply }: DatasetContext, key: Buffer): void {
    const bytes = this.#members.byteLength + ELEMENT_BYTES * this.size;
    // A sorted set has each member in two trees.
    requireMemory(keys, bytes, 2 * bytes);
    const stored = keys.create(key, 'zset');
    const add = (i: number) => stored.set(this.#members.at(i)!, this.#scores[i]!);
    eachInSlices(keys, this.size, add, () => reply.integer(stored.size));
  }

  #isBefore(a: number, b: number): boolean {
    const [x, y] = [this.#scores[a]!, this.#scores[b]!];
    return x < y || (x === y && this.#members.compare(a, b) < 0);
  }
}
