import { hash } from 'node:crypto';

/** A slot has 96 bits of the key's SHA-1, then the source database plus 1, or 0 if the slot is free. */
const DIGEST_WORDS = 3;
const SLOT_WORDS = DIGEST_WORDS + 1;
const FIRST_SLOTS = 1_024;

/**
 * Records which source database each key came from, to detect name collisions when several databases are merged. A hash
 * table with linear probing, because a `Map` holds at most 2^24 keys.
 */
export class KeyOrigins {
  #slots = new Uint32Array(FIRST_SLOTS * SLOT_WORDS);
  #size = 0;

  /** Assigns the key to `db` unless it has an origin already. @returns its origin. */
  claim(key: Uint8Array, db: number): number {
    const digest = hash('sha1', key, 'buffer');
    const slot = Uint32Array.of(digest.readUInt32LE(0), digest.readUInt32LE(4), digest.readUInt32LE(8), db + 1);
    const at = this.#find(slot);
    const known = this.#slots[at + DIGEST_WORDS]!;
    if (known !== 0) return known - 1;
    this.#slots.set(slot, at);
    if (++this.#size * SLOT_WORDS > this.#slots.length * 0.75) this.#grow();
    return db;
  }

  /** The offset of the slot with this digest, or of the free slot where it belongs. */
  #find([first, second, third]: Uint32Array): number {
    const slots = this.#slots;
    for (let at = (first! * SLOT_WORDS) % slots.length; ; at = (at + SLOT_WORDS) % slots.length) {
      if (slots[at + DIGEST_WORDS] === 0) return at;
      if (slots[at] === first && slots[at + 1] === second && slots[at + 2] === third) return at;
    }
  }

  #grow(): void {
    const old = this.#slots;
    this.#slots = new Uint32Array(2 * old.length);
    for (let at = 0; at < old.length; at += SLOT_WORDS) {
      const slot = old.subarray(at, at + SLOT_WORDS);
      if (slot[DIGEST_WORDS] !== 0) this.#slots.set(slot, this.#find(slot));
    }
  }
}
