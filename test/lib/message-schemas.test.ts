import { expect, it, vi } from 'vitest';
import { z } from 'zod';
import { list, parserOf } from '../../src/lib/message-schemas.ts';

it('a list without a limit is refused at its first malformed element', () => {
  const isText = vi.fn((value: unknown) => typeof value === 'string');
  const parse = parserOf(z.object({ texts: list(z.custom<string>(isText)) }));
  expect(parse({ texts: ['a', 'b'] })).toEqual({ texts: ['a', 'b'] });
  isText.mockClear();
  expect(parse({ texts: new Array(1000).fill(0) })).toBeUndefined();
  expect(isText.mock.calls.length).toBeLessThan(10);
});
