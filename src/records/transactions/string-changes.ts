import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { isHyperLogLog } from '../../protocol/hyperloglog/hyperloglog.ts';
import { bytesOf } from '../../storage/operations/detached-value.ts';
import type { Mutation } from '../../storage/operations/mutation.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import { MAX_NUMBER_BYTES } from '../../storage/records/counter-crdt.ts';
import { NEVER } from '../../storage/records/record.ts';
import { incrementOf } from '../crdt/record-changes.ts';

const INCREMENTS: ReadonlySet<string> = new Set(['incr', 'decr', 'incrby', 'decrby', 'incrbyfloat', 'increx']);
const RAISES: ReadonlySet<string> = new Set(['pfadd', 'pfmerge']);
const DELETIONS: ReadonlySet<string> = new Set(['del', 'unlink', 'getdel']);

/**
 * What a transaction has done to a key as a string: its last overwrite or deletion, and whether increments or
 * additions to a HyperLogLog have followed. They are kept apart, so that they merge with those of other coordinators.
 */
export class StringHistory {
  /** Whether the key was written or deleted as a whole. */
  isOverwritten = false;
  /** Whether a deletion has named the key. Another replica may have it, even if this one has not. */
  isDeleted = false;
  isIncremented = false;
  isRaised = false;
  /** The value that the increments apply to. */
  #base: Buffer | undefined;
  /** Whether the additions have created the key. */
  #isCreated = false;

  /** Call this before each command that names the key. */
  willRun({ name }: RegisteredCommand, found: LiveValue | undefined): void {
    this.isDeleted ||= DELETIONS.has(name);
    this.isOverwritten ||= DELETIONS.has(name) && found === undefined;
    if (!this.isRaised) this.#isCreated = found === undefined;
    if (this.isIncremented || !INCREMENTS.has(name)) return;
    this.#base = found?.type === 'string' && found.length <= MAX_NUMBER_BYTES ? Buffer.from(bytesOf(found)) : undefined;
  }

  /** The command has written or deleted the key. */
  changed({ name }: RegisteredCommand, exists: boolean): void {
    this.isIncremented = exists && INCREMENTS.has(name);
    this.isRaised = exists && RAISES.has(name);
    this.isOverwritten ||= !this.isIncremented && !this.isRaised;
  }

  /**
   * The mutations that lead to the string that the transaction has left.
   *
   * @param heldAtMs the expiry that the key had.
   * @param wallMs the time at which it was read.
   */
  mutationsTo(found: LiveValue, heldAtMs: number, wallMs: number): readonly Mutation[] {
    const { expiryAtMs } = found;
    const set = (value: Uint8Array): Mutation => ({ kind: 'set', value, expiry: expiryAtMs, condition: 'always' });
    const expire = (fromMs: number): readonly Mutation[] =>
      fromMs === expiryAtMs ? [] : [{ kind: 'expire', atMs: expiryAtMs, condition: 'always' }];
    if (!this.isOverwritten && !this.isIncremented && !this.isRaised) return expire(heldAtMs);
    const value = Buffer.from(found.valueInPlace());
    // `PFADD` can succeed on a corrupted value, whose registers cannot merge.
    if (this.isRaised && isHyperLogLog(value)) {
      const raise = { kind: 'raise', value, readAtMs: wallMs } as const;
      if (!this.isOverwritten) return [raise, ...expire(heldAtMs)];
      if (this.#isCreated) return [{ kind: 'delete' }, raise, ...expire(NEVER)];
    }
    const increment = this.isIncremented ? incrementOf(this.#base, value, wallMs) : undefined;
    if (increment === undefined) return [set(value)];
    if (!this.isOverwritten) return [increment, ...expire(heldAtMs)];
    return this.#base === undefined ? [{ kind: 'delete' }, increment, ...expire(NEVER)] : [set(this.#base), increment];
  }
}
