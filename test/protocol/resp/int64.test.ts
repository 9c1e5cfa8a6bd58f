import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseInt64, parseInteger, parseShortInteger } from '../../../src/protocol/resp/int64.ts';

it('parseShortInteger agrees with parseInt64 up to 15 digits, and declines everything else', async () => {
  const text = fc.oneof(fc.stringMatching(/^[-+ ]?[0-9]{0,17}$/), fc.stringMatching(/^[-0-9/:.e]{0,4}$/));
  await fc.assert(
    fc.property(text, each => {
      const isShort = each.replace(/^-/, '').length <= 15;
      expect(parseShortInteger(Buffer.from(each))).toBe(isShort ? parseInt64(each) : undefined);
    }),
    { numRuns: 2_000 },
  );
});

it('parseInteger agrees with parseInt64, also around the largest safe integer', async () => {
  const nearLimit = fc.bigInt({ min: 2n ** 53n - 20n, max: 2n ** 53n + 20n }).map(String);
  const text = fc.oneof(fc.stringMatching(/^-?[0-9]{14,20}$/), nearLimit);
  await fc.assert(
    fc.property(text, each => void expect(parseInteger(Buffer.from(each))).toBe(parseInt64(each))),
    { seed: 1, numRuns: 1_000 },
  );
});
