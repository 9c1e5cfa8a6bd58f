import type { Connection } from '../../commands/ports/connection.ts';
import type { SlowCommand, SlowCommands } from '../../commands/ports/stats.ts';
import { ownCopy } from '../../lib/own-bytes.ts';

/** As in Redis: an entry has at most 32 arguments, and 128 bytes of each. */
const MAX_ARGUMENTS = 32;
const MAX_ARGUMENT_BYTES = 128;

/** Redis's default. */
const DEFAULT_MICROS = 10_000;

/**
 * `SLOWLOG`: the most recent slow commands, timed from their start until their reply is ready. A synchronous command
 * hardly ever takes 10 ms, so those are all timed only under a lower threshold.
 */
export class SlowLog implements SlowCommands {
  slowerThanMicros = DEFAULT_MICROS;
  #maxLength = 128;
  /** Oldest first. Entries beyond `maxLength` are trimmed lazily. */
  #commands: SlowCommand[] = [];
  #nextId = 0;
  /** Entries from this id on still reference their request. Under load, most are gone before they would be copied. */
  #firstUncopied = 0;

  get maxLength(): number {
    return this.#maxLength;
  }

  set maxLength(length: number) {
    this.#maxLength = length;
    this.#trim();
  }

  /** Whether to time all synchronous commands too. */
  get timesAll(): boolean {
    return this.slowerThanMicros >= 0 && this.slowerThanMicros < DEFAULT_MICROS;
  }

  isSlow(ms: number): boolean {
    return this.slowerThanMicros >= 0 && ms * 1000 >= this.slowerThanMicros;
  }

  add(args: readonly Buffer[], ms: number, wallMs: number, { db, address, name }: Connection): void {
    const micros = Math.round(ms * 1000);
    this.#commands.push({ id: this.#nextId++, wallMs, micros, args, db, address, name });
    this.#trim();
  }

  get length(): number {
    return Math.min(this.#commands.length, this.#maxLength);
  }

  latest(count: number): readonly SlowCommand[] {
    this.copyArguments();
    const first = this.#commands.length - Math.min(count, this.length);
    return this.#commands.slice(first).toReversed();
  }

  /** Call this at each tick, so that no entry retains its request. */
  copyArguments(): void {
    if (this.#firstUncopied === this.#nextId) return;
    const kept = this.#commands.slice(this.#commands.length - this.length);
    this.#commands = kept.map(each => (each.id < this.#firstUncopied ? each : { ...each, args: truncate(each.args) }));
    this.#firstUncopied = this.#nextId;
  }

  clear(): void {
    this.#commands = [];
  }

  /** Amortized, because under load every command may be slow. */
  #trim(): void {
    if (this.#commands.length > 2 * this.#maxLength)
      this.#commands = this.#commands.slice(this.#commands.length - this.#maxLength);
  }
}

/** Returns copies, so that the request's buffer is not retained. */
function truncate(args: readonly Buffer[]): readonly Buffer[] {
  const isLong = args.length > MAX_ARGUMENTS;
  const shown = args.slice(0, isLong ? MAX_ARGUMENTS - 1 : MAX_ARGUMENTS).map(argument => {
    const left = argument.length - MAX_ARGUMENT_BYTES;
    if (left <= 0) return argument;
    return Buffer.concat([argument.subarray(0, MAX_ARGUMENT_BYTES), Buffer.from(`... (${left} more bytes)`)]);
  });
  if (isLong) shown.push(Buffer.from(`... (${args.length - shown.length} more arguments)`));
  return shown.map(ownCopy);
}
