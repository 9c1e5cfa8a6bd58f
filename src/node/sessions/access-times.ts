import type { RegisteredCommand } from '../../commands/core/registered-command.ts';

/** 4 MiB. After `n` other keys have been used, a key's cell is still its own with probability e^(−n / CELLS). */
const CELLS = 1 << 20;

/**
 * When this node's clients last used each key, for `OBJECT IDLETIME`. Records have no space for a time, so the keys are
 * hashed into a fixed table. Keys that share a cell, or a name in different databases, all get the latest time: a key
 * may seem less idle than it is, but not more.
 */
export class AccessTimes {
  readonly #startedMs: number;
  /** Seconds since the start. Allocated on first use. */
  #cells: Uint32Array | undefined;
  #nowSeconds = 0;
  /** Cells to be written. Writing several together overlaps their cache misses. */
  readonly #due = new Int32Array(64);
  #dueCount = 0;

  constructor(nowMs: number) {
    this.#startedMs = nowMs;
  }

  tick(nowMs: number): void {
    this.#writeDue();
    this.#nowSeconds = Math.floor((nowMs - this.#startedMs) / 1000);
  }

  /** Records an access to the command's keys. @param isNoTouch whether the client has `CLIENT NO-TOUCH` on. */
  record(command: RegisteredCommand, args: readonly Buffer[], isNoTouch = false): void {
    if (!command.touchesKeys || (isNoTouch && !command.isWrite && command.fullName !== 'touch')) return;
    if (command.hasOneKey) this.#touch(args[1]!);
    else for (const index of command.keyIndexes(args)) this.#touch(args[index]!);
  }

  #touch(key: Buffer): void {
    this.#due[this.#dueCount++] = cellOf(key);
    if (this.#dueCount === this.#due.length) this.#writeDue();
  }

  #writeDue(): void {
    if (this.#dueCount > 0) this.#cells ??= new Uint32Array(CELLS);
    for (let i = 0; i < this.#dueCount; i++) this.#cells![this.#due[i]!] = this.#nowSeconds;
    this.#dueCount = 0;
  }

  /** For a key that was never used, the age of this process. */
  idleSeconds(key: Uint8Array): number {
    this.#writeDue();
    return this.#nowSeconds - (this.#cells?.[cellOf(key)] ?? 0);
  }
}

/** A multiplicative hash of four bytes at a time. */
function cellOf(key: Uint8Array): number {
  const { length } = key;
  let hash = length;
  let at = 0;
  for (; at + 4 <= length; at += 4)
    hash = mix(hash ^ key[at]! ^ (key[at + 1]! << 8) ^ (key[at + 2]! << 16) ^ (key[at + 3]! << 24));
  for (; at < length; at++) hash = mix(hash ^ key[at]!);
  return mix(hash) & (CELLS - 1);
}

function mix(word: number): number {
  const product = Math.imul(word, 0x9e3779b1);
  return product ^ (product >>> 15);
}
