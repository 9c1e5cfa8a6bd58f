/** 64 bits as two unsigned words. */
export type Digest = readonly [low: number, high: number];

export const EMPTY_DIGEST: Digest = [0, 0];

const TWO_TO_32 = 0x1_0000_0000;

/**
 * XORs into a digest the *contribution* of one key's dot, which every digest that covers the key has.
 * The hash is a Feistel network over two words (M. Luby and C. Rackoff, 1988), a
 * bijection for any round function: key hash and actor, two rounds, the timestamp, three rounds. So two keys never
 * collide at one timestamp, nor two timestamps of one key; other collisions are as rare as 64 bits allow. It updates
 * the digest in place, because every write calls it twice.
 *
 * @param digests two words each, the low one first.
 */
export function toggleInto(
  digests: Uint32Array,
  index: number,
  keyHash: number,
  stamp: number,
  actorWord: number,
): void {
  let low = keyHash | 0;
  let high = actorWord | 0;
  high ^= mixed(low + 0x9e3779b9);
  low ^= mixed(high + 0x3c6ef372);
  low ^= stamp | 0;
  high ^= (stamp / TWO_TO_32) | 0;
  high ^= mixed(low + 0xdaa66d2b);
  low ^= mixed(high + 0x78dde6e4);
  high ^= mixed(low + 0x1715609d);
  digests[2 * index]! ^= low;
  digests[2 * index + 1]! ^= high;
}

/** The finalizer of MurmurHash3 (A. Appleby, 2011): each input bit flips each output bit with probability one half. */
function mixed(sum: number): number {
  let word = Math.imul(sum ^ (sum >>> 16), 0x85ebca6b);
  word = Math.imul(word ^ (word >>> 13), 0xc2b2ae35);
  return word ^ (word >>> 16);
}
