import { MODULE_VALUE, readModuleField, readModuleTypeId } from '../../protocol/rdb/module-values.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { ENCODING } from '../../protocol/rdb/value-output.ts';
import { JSON_TYPE_NAME } from '../../types/json/document.ts';
import { BACKSLASH, isClosing, isOpening, QUOTE } from '../../types/json/text/tokens.ts';

/** Redis's JSON parser stops at this depth, although commands can build such a document. */
const REFUSED_DEPTH = 128;
/** RedisBloom asserts that a filter in a file has fewer layers. */
const REFUSED_LAYERS = 1_000;

/** With these limits, the warnings fit into `WARNINGS_TAIL_BYTES` even if every byte of the names is escaped. */
const MAX_NAMED_KEYS = 50;
const MAX_NAME_BYTES = 256;

/** Covers the type's ID and the numbers that follow it. Any value that Redis refuses is longer. */
const HEAD_BYTES = 32;

interface Key {
  readonly db: number;
  readonly key: Buffer;
}

/**
 * Finds the keys for which Redis would refuse a whole RDB file, or abort. It reads encoded values, because the shards of
 * other nodes arrive in that form.
 */
export class UnloadableKeys {
  readonly #named: string[] = [];
  #count = 0;
  /** The current key, if it is a stream that has not been reported. */
  #stream: Key | undefined;
  /** Undefined if the rest of the current value does not matter. */
  #current: (Key & { head?: Buffer; depth?: DepthScanner }) | undefined;

  get warnings(): readonly string[] {
    const others = this.#count - this.#named.length;
    return others === 0 ? this.#named : [...this.#named, `${others} more keys are like these`];
  }

  beginKey(db: number, key: Uint8Array, encoding: number): void {
    this.#current = encoding === MODULE_VALUE ? keyOf(db, key) : undefined;
    this.#stream = encoding === ENCODING.stream ? keyOf(db, key) : undefined;
  }

  /** For a hash that the version in the file's header has not announced. */
  addExpiringHash(db: number, key: Uint8Array): void {
    this.#add(`Redis before 7.4 would refuse this file: ${describe(keyOf(db, key))} is a hash with fields that expire`);
  }

  /** No encoding of such a stream suits all servers, and those that misread it load the file without an error. */
  markPadded(): void {
    if (this.#stream === undefined) return;
    this.#add(
      `Redis 8.8, Valkey 9.1 and later would abort when they read ${describe(this.#stream)} from this file: it is a stream with a field or value of 16378, 2097146 or 268435450 bytes. Export to the running server instead`,
    );
    this.#stream = undefined;
  }

  /** Takes the next bytes of the last key's value. */
  inspect(part: Uint8Array): void {
    const current = this.#current;
    if (current === undefined) return;
    if (current.depth !== undefined) {
      if (current.depth.reaches(REFUSED_DEPTH, part)) this.#report(`a JSON document of ${REFUSED_DEPTH} levels`);
      return;
    }
    const head = Buffer.concat(current.head ? [current.head, part] : [part]);
    current.head = head;
    if (head.length < HEAD_BYTES) return;
    const input = new RdbInput(head);
    if (readModuleTypeId(input).name === JSON_TYPE_NAME) {
      const [_kind, _length] = [input.length(), input.length()];
      current.depth = new DepthScanner();
      this.inspect(input.raw(input.remaining));
    } else {
      const [_items, layers] = [readModuleField(input), Number(readModuleField(input))];
      if (layers >= REFUSED_LAYERS) this.#report(`a Bloom filter of ${layers} layers`);
      this.#current = undefined;
    }
  }

  #report(what: string): void {
    this.#add(`Redis would refuse this file: ${describe(this.#current!)} is ${what}`);
    this.#current = undefined;
  }

  #add(warning: string): void {
    if (++this.#count <= MAX_NAMED_KEYS) this.#named.push(warning);
  }
}

function keyOf(db: number, name: Uint8Array): Key {
  return { db, key: Buffer.from(name.subarray(0, MAX_NAME_BYTES)) };
}

function describe({ db, key }: Key): string {
  return `the key ${JSON.stringify(key.toString())} of database ${db}`;
}

/** Tracks the nesting of JSON text that may be split at any byte. */
class DepthScanner {
  #depth = 0;
  #isInString = false;
  /** 1 if the last part ended with a backslash that escapes the next byte. */
  #skipped = 0;

  reaches(limit: number, text: Uint8Array): boolean {
    let at = this.#skipped;
    for (; at < text.length; at++) {
      const byte = text[at]!;
      if (byte === QUOTE) this.#isInString = !this.#isInString;
      else if (byte === BACKSLASH) at++;
      else if (this.#isInString) continue;
      else if (isClosing(byte)) this.#depth--;
      else if (isOpening(byte) && ++this.#depth === limit) return true;
    }
    this.#skipped = at - text.length;
    return false;
  }
}
