import { ZERO } from '../../protocol/resp/ascii.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { bytesOfText, copyOf, latin1Of, SHORT_BYTES } from '../lua/stack-reader.ts';
import type { Callee } from '../scripts/script-host.ts';

const EXACT_DIGITS = 15;

/**
 * A Lua string, as bytes, as latin1 text, or both. Most strings only pass from arguments, constants and replies to
 * commands, so they are converted on demand.
 */
export class LuaString {
  readonly length: number;
  /** A cache: the command of this name, once a script has called it. */
  callee: Callee | undefined;
  #text: string | undefined;
  /** Holds the string from `#start` on. */
  #source: Buffer | undefined;
  #start: number;
  #hash: number | undefined;

  private constructor(length: number, text: string | undefined, source: Buffer | undefined, start: number) {
    this.length = length;
    this.#text = text;
    this.#source = source;
    this.#start = start;
  }

  static ofText(latin1: string): LuaString {
    return new LuaString(latin1.length, latin1, undefined, 0);
  }

  /** A part of `source` must not change until the script ends. All of it must never change: a command may keep it. */
  static ofBytes(source: Buffer, from: number, to: number): LuaString {
    return new LuaString(to - from, undefined, source, from);
  }

  get text(): string {
    this.#text ??= latin1Of(this.#source!, this.#start, this.#start + this.length);
    return this.#text;
  }

  get bytes(): Buffer {
    if (this.#source?.length === this.length) return this.#source;
    this.#source =
      this.#source === undefined ? bytesOfText(this.#text!) : copyOf(this.#source, this.#start, this.length);
    this.#start = 0;
    return this.#source;
  }

  /** Writes a bulk string, without the copy that `bytes` may need. */
  writeTo(reply: ReplyWriter): void {
    const source = this.#source ?? this.bytes;
    reply.bulkRange(source, this.#start, this.#start + this.length);
  }

  /** Lua's hash, which samples at most 31 bytes. */
  get hash(): number {
    if (this.#hash !== undefined) return this.#hash;
    const stride = (this.length >>> 5) + 1;
    let hash = this.length;
    for (let end = this.length; end >= stride; end -= stride)
      hash ^= (hash << 5) + (hash >>> 2) + this.#byteAt(end - 1);
    this.#hash = hash;
    return hash;
  }

  /** The number, if the string consists of a few digits. */
  get shortInteger(): number | undefined {
    if (this.length === 0 || this.length > EXACT_DIGITS) return undefined;
    let integer = 0;
    for (let i = 0; i < this.length; i++) {
      const digit = this.#byteAt(i) - ZERO;
      if (digit < 0 || digit > 9) return undefined;
      integer = 10 * integer + digit;
    }
    return integer;
  }

  equals(other: LuaString): boolean {
    if (this.length !== other.length) return false;
    if (this.#hash !== undefined && other.#hash !== undefined && this.#hash !== other.#hash) return false;
    if (this.length > SHORT_BYTES) return this.text === other.text;
    for (let i = 0; i < this.length; i++) if (this.#byteAt(i) !== other.#byteAt(i)) return false;
    return true;
  }

  #byteAt(index: number): number {
    return this.#source === undefined ? this.#text!.charCodeAt(index) : this.#source[this.#start + index]!;
  }

  /** @param length the sum of their lengths. */
  static join(parts: readonly LuaString[], length: number): LuaString {
    const joined = Buffer.allocUnsafe(length);
    let at = 0;
    for (let i = 0; i < parts.length; i++) at = parts[i]!.#copyTo(joined, at);
    return LuaString.ofBytes(joined, 0, length);
  }

  /** @returns the offset after the copy. */
  #copyTo(target: Buffer, at: number): number {
    const { length } = this;
    const source = this.#source;
    const start = this.#start;
    if (length > SHORT_BYTES) target.set(this.bytes, at);
    else if (source === undefined) for (let i = 0; i < length; i++) target[at + i] = this.#text!.charCodeAt(i);
    else for (let i = 0; i < length; i++) target[at + i] = source[start + i]!;
    return at + length;
  }
}
