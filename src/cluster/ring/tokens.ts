import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { finalMix, murmur3 } from './murmur3.ts';

/**
 * Tokens (virtual nodes) are a member's positions on the consistent hashing ring, as unsigned 32-bit integers.
 *
 *     slot s lies at s × 2^18          slot s+1
 *        |--·------·-·----------------·---|--·--     · tokens
 *         └┬┘
 *          distance: a token's low 18 bits; its high 14 bits are the slot that meets it first
 *
 * A slot belongs to the next token clockwise. So a token's worth depends on its distance from its slot: a near token
 * nearly always wins the slot, a far one hardly ever. If distances were random, some members would get more near tokens
 * than others. At 100 members that alone makes the primaries' shares vary by 8 %, with any number of tokens.
 *
 * So only a token's slot is random. The distances of a member's tokens are evenly spaced: token i takes the i-th number
 * of van der Corput's sequence (the bits of i reversed), XORed with a hash of the name, a *digital shift*, so that the
 * distances of two members do not coincide (J. G. van der Corput, 1935; on shifts see A. Owen, "Monte Carlo theory,
 * methods and examples", §17). That halves the variance of the primaries' shares and cuts that of the replicas' by two
 * thirds; `docs/operating/ring.md` has the plot.
 *
 * Slots are chosen independently for each member, so shares are proportional to token counts. Every prefix of the
 * sequence is evenly spaced, so a member whose weight grows keeps its tokens and gains some.
 *
 * Changing the hash or the sequence moves nearly every key of every cluster. It must never change; a test pins it.
 */

/** The tokens per member of weight 1 in a cluster whose identity predates the token count. */
export const DEFAULT_TOKENS = 4096;

/**
 * The tokens per member of weight 1 in a newly bootstrapped cluster. All nodes must compute the same ring, so the count
 * is part of the cluster's identity and never changes.
 */
export const BOOTSTRAP_TOKENS = 256;

/** Limits the memory and time that one entry of a member list can cost. */
export const MAX_WEIGHT = 64;
const MAX_TOKENS = 16_384;

/** Whether this is a valid token count for a member of weight 1. */
export function isTokenNumber(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value > 0 && value <= MAX_TOKENS;
}

/** The low bits of a token: its distance from its slot. */
export const DISTANCE_BITS = 32 - Math.log2(SLOT_COUNT);

/** The number of tokens of a member of this weight: at least one, so that every member is on the ring. */
export function tokenCount(weight: number, tokens: number): number {
  return Math.max(1, Math.round(weight * tokens));
}

/** The first `count` tokens of a member, in the order of their indexes, not of the ring. */
export function tokensOf(name: string, count: number): Uint32Array {
  const bytes = Buffer.from(name, 'utf8');
  const slotWord = murmur3(bytes, 0);
  const indexWord = murmur3(bytes, 1);
  const shift = murmur3(bytes, 2);
  const tokens = new Uint32Array(count);
  for (let i = 0; i < count; i++) {
    const slot = finalMix(slotWord ^ finalMix(indexWord + i)) >>> DISTANCE_BITS;
    const distance = (reverseBits(i) ^ shift) >>> (32 - DISTANCE_BITS);
    tokens[i] = (slot << DISTANCE_BITS) | distance;
  }
  return tokens;
}

function reverseBits(word: number): number {
  let x = word;
  x = ((x >>> 1) & 0x55555555) | ((x & 0x55555555) << 1);
  x = ((x >>> 2) & 0x33333333) | ((x & 0x33333333) << 2);
  x = ((x >>> 4) & 0x0f0f0f0f) | ((x & 0x0f0f0f0f) << 4);
  x = ((x >>> 8) & 0x00ff00ff) | ((x & 0x00ff00ff) << 8);
  return (x >>> 16) | (x << 16);
}
