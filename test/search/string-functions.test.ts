import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseExpression } from '../../src/search/expression/parse-expression.ts';
import { mapText } from '../../src/search/text/unicode.ts';
import type { Value } from '../../src/search/value.ts';

function evaluate(expression: string, a: string, b = ''): Value {
  return parseExpression(expression).evaluate(new Map(Object.entries({ a, b })));
}

const textOf = (...units: readonly string[]): fc.Arbitrary<string> =>
  fc.string({ unit: fc.constantFrom(...units), maxLength: 30, size: 'max' });

it('contains counts each position at which the part begins', async () => {
  await fc.assert(
    fc.property(textOf('a', 'ab'), textOf('a', 'ab'), fc.nat(7), (whole, other, length) => {
      const part = other.slice(0, length);
      expect(evaluate('contains(@a, @b)', whole, part)).toBe(
        [...whole.matchAll(new RegExp(`(?=${part})`, 'g'))].length,
      );
    }),
  );
});

it('contains does not compare the whole part again at each position', () => {
  expect(evaluate('contains(@a, @b)', 'a'.repeat(500_000), 'a'.repeat(250_000))).toBe(250_001);
});

it.for<readonly [string, readonly string[], (text: string) => Value]>([
  [
    'split(@a, ",;", " ;")',
    [...'a\xff ,;'],
    text =>
      text
        .split(/[,;]/)
        .map(part => part.trim())
        .filter(Boolean),
  ],
  ['format(@a)', ['%%', 's', '\xff'], text => text.replaceAll('%%', '%')],
  ['upper(@a)', [...'aZ{\xc3', '\xc3\x9f', '\xef\xbf\xbd'], text => mapText(text, each => each.toUpperCase())],
])('%s equals a simple implementation', async ([expression, units, expected]) => {
  await fc.assert(
    fc.property(textOf(...units), text => void expect(evaluate(expression, text)).toEqual(expected(text))),
  );
});

it('parsetime matches the longest pattern at the start of a long text', () => {
  const words = 'a '.repeat(511);
  expect(evaluate('parsetime(@a, @b)', ` \t${words} 1971 ${words.repeat(99)}`, `${words}%Y`)).toBe(364 * 86_400);
});
