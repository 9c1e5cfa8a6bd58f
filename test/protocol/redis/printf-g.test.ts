import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { printfG } from '../../../src/protocol/redis/printf-g.ts';

it('%g formatting matches printf', async () => {
  const bits = await fc.sample(fc.double({ noNaN: true, noDefaultInfinity: true }), { numRuns: 300, seed: 5 });
  const numbers = [
    0,
    -0,
    1,
    -1,
    0.1,
    1e-4,
    1e-5,
    123456,
    1e16,
    1e17,
    1e21,
    5e-324,
    0.5,
    99999999999999.98,
    1 + 2 ** -14,
    1 + 2 ** -17,
    ...bits,
  ];
  // Bash reads a number as a long double, so it gets all digits of the double.
  const texts = numbers.map(number => (Object.is(number, -0) ? '-0' : exactText(number)));
  for (const digits of [14, 17]) {
    const printed = execFileSync('bash', ['-c', `printf '%.${digits}g\\n' "$@"`, '-', ...texts], { encoding: 'utf8' });
    expect(numbers.map(number => printfG(number, digits))).toEqual(printed.trimEnd().split('\n'));
  }
  expect([Number.NaN, Number.POSITIVE_INFINITY, -Number.POSITIVE_INFINITY].map(n => printfG(n, 17))).toEqual([
    '-nan',
    'inf',
    '-inf',
  ]);
});

it('a general number of version 1 rounds up', () => {
  const numbers = [Number.NaN, 1 + 2 ** -14, 3 + 2 ** -14, 1.5, 1e-5];
  expect(numbers.map(number => printfG(number, 14, 1))).toEqual([
    'nan',
    '1.0000610351563',
    '3.0000610351563',
    '1.5',
    '1e-05',
  ]);
});

function exactText(number: number): string {
  return number.toExponential(60);
}
