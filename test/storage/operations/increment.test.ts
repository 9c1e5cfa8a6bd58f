import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseUnits, textOfUnits } from '../../../src/protocol/redis/decimals.ts';
import { sumWith } from '../../../src/storage/operations/increment.ts';

/** Around the limits up to which a sum is computed with doubles, with many zeros and nines. */
const decimal = fc.oneof(fc.stringMatching(/^-?\d{1,10}(\.\d{1,8})?$/), fc.stringMatching(/^-?[09]{1,9}\.[019]{5,7}$/));

it('The sum of two short decimals is that of their fixed-point integers', async () => {
  const property = fc.property(decimal, decimal, (value, amount) => {
    const sum = textOfUnits(parseUnits(value)! + parseUnits(amount)!);
    expect(sumWith(Buffer.from(value), { kind: 'add', amount, isInteger: false })).toEqual({ sum });
  });
  const examples: [string, string][] = [
    ['0.1', '0.2'],
    ['-0.0', '-0.0'],
    ['0.000002', '-0.000001'],
    ['99999999.999999', '99999999.999998'],
  ];
  await fc.assert(property, { numRuns: 2_000, examples });
});
