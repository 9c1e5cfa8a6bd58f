/*
 * Deterministic sine, cosine and arcsine by Taylor series. Those of `Math` may differ in the last digit between runtime
 * versions, but all replicas of a strong keyspace must compute the same result. These use only operations that IEEE 754
 * defines exactly. The error is a few ULPs.
 */

const QUARTER_TURN = Math.PI / 2;
/** π/2 − `QUARTER_TURN`. */
const QUARTER_REST = 6.123233995736766e-17;

export function sin(x: number): number {
  return sinOfQuarters(x, 0);
}

export function cos(x: number): number {
  return sinOfQuarters(x, 1);
}

/** sin(x + quarters × π/2) */
function sinOfQuarters(x: number, quarters: number): number {
  const nearest = Math.round(x / QUARTER_TURN);
  const rest = x - nearest * QUARTER_TURN - nearest * QUARTER_REST;
  const turned = (((nearest + quarters) % 4) + 4) % 4;
  const value = turned % 2 === 0 ? alternatingSeries(rest, rest, 2) : alternatingSeries(1, rest, 1);
  return turned < 2 ? value : -value;
}

/** first × (1 − x² / n(n+1) + x⁴ / n(n+1)(n+2)(n+3) − …) */
function alternatingSeries(first: number, x: number, n: number): number {
  let [sum, term] = [first, first];
  for (let i = n; ; i += 2) {
    term *= (-x * x) / (i * (i + 1));
    const next = sum + term;
    if (next === sum || Number.isNaN(next)) return next;
    sum = next;
  }
}

/** @param x from 0 to 1. */
export function asin(x: number): number {
  // The series would take long to converge.
  if (x > 0.5) return QUARTER_TURN - 2 * asin(Math.sqrt((1 - x) / 2));
  let [sum, power] = [x, x];
  for (let n = 2; ; n += 2) {
    power *= (x * x * (n - 1)) / n;
    const next = sum + power / (n + 1);
    if (next === sum || Number.isNaN(next)) return next;
    sum = next;
  }
}
