import { expect, it, vi } from 'vitest';
import { forEachLimit } from '../../src/lib/for-each-limit.ts';

it('runs at most the given number of actions at a time, in order, and starts the next as soon as one finishes', () => {
  const [nexts, done] = [new Map<string, () => void>(), vi.fn()];
  forEachLimit([...'abcde'], 2, (item, next) => nexts.set(item, next), done);
  for (const [ended, item] of [...'badce'].entries()) {
    expect([...nexts.keys()].join('')).toBe('abcde'.slice(0, 2 + ended));
    expect(done).not.toHaveBeenCalled();
    nexts.get(item)!();
  }
  expect(done).toHaveBeenCalledOnce();
});
