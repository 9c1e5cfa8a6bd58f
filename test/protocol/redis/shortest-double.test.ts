import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { shortestDouble } from '../../../src/protocol/redis/shortest-double.ts';

describe('shortestDouble', () => {
  // The replies of Redis 7.2 to ZINCRBY.
  it.each([
    '0.1',
    '0.001234567',
    '0.000123',
    '1.234e-4',
    '1e-7',
    '12345.678901',
    '1.23456789012e+4',
    '1700000000.123',
    '4611686018427387904',
    '-18446744073709552000',
    '1e+19',
    '1.7976931348623157e+308',
    '5e-324',
  ])('writes %s as Redis does', text => {
    expect(shortestDouble(Number(text))).toBe(text);
  });

  it('writes a text that is parsed to the same double', async () => {
    const finite = fc.double({ noNaN: true, noDefaultInfinity: true });
    await fc.assert(fc.property(finite, value => Object.is(Number(shortestDouble(value)), value)));
  });
});
