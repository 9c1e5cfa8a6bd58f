import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseInt64, parseShortInteger } from '../../../src/protocol/resp/int64.ts';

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
