/** 1 / (2 ln 2) */
const ALPHA = 0.7213475204444817;
/** A register's value is at most `HASH_BITS + 1`. */
const HASH_BITS = 50;

/**
 * Estimates the cardinality from the registers of a HyperLogLog: the improved raw estimator of Otmar Ertl, "New
 * cardinality estimation algorithms for HyperLogLog sketches", arXiv:1702.01284, section 2.
 */
export function cardinalityOf(registers: Uint8Array): number {
  const { length } = registers;
  const counts = new Uint32Array(64);
  for (let i = 0; i < length; i++) counts[registers[i]!]!++;
  let sum = length * tau((length - counts[HASH_BITS + 1]!) / length);
  for (let value = HASH_BITS; value >= 1; value--) sum = (sum + counts[value]!) * 0.5;
  sum += length * sigma(counts[0]! / length);
  return Math.round((ALPHA * length * length) / sum);
}

/** x + Σ x^(2^k) 2^(k−1), for the registers that are 0. */
function sigma(x: number): number {
  if (x === 1) return Number.POSITIVE_INFINITY;
  let [power, factor, sum, before] = [x, 1, x, Number.NaN];
  while (sum !== before) {
    power *= power;
    before = sum;
    sum += power * factor;
    factor *= 2;
  }
  return sum;
}

/** (1 − x − Σ (1 − x^(2^−k))² 2^−k) / 3, for the registers that are full. */
function tau(x: number): number {
  if (x === 0 || x === 1) return 0;
  let [root, factor, sum, before] = [x, 1, 1 - x, Number.NaN];
  while (sum !== before) {
    root = Math.sqrt(root);
    before = sum;
    factor *= 0.5;
    sum -= (1 - root) * (1 - root) * factor;
  }
  return sum / 3;
}
