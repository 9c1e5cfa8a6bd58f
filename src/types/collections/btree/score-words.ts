/*
 * An order-preserving encoding of a score as two sort words. A double's bits sort like integers after flipping the sign
 * bit, or all bits if it is negative. −0 is treated as 0.
 */

const SIGN = 0x8000_0000;
const view = new DataView(new ArrayBuffer(8));

export function firstWordOf(score: number): number {
  view.setFloat64(0, score + 0);
  const high = view.getUint32(0);
  return high >= SIGN ? ~high >>> 0 : high + SIGN;
}

export function secondWordOf(score: number): number {
  view.setFloat64(0, score + 0);
  const low = view.getUint32(4);
  return view.getUint32(0) >= SIGN ? ~low >>> 0 : low;
}

export function scoreOf(first: number, second: number): number {
  const isNegative = first < SIGN;
  view.setUint32(0, isNegative ? ~first : first - SIGN);
  view.setUint32(4, isNegative ? ~second : second);
  return view.getFloat64(0);
}
