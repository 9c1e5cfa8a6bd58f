import type { KeyRange } from './ports/disk.ts';
import type { Steps } from './steps.ts';

/**
 * Puts every live entry of some key ranges on the disk again (`Disk.endRewrite`), and returns those ranges. Changes are
 * written through meanwhile, so it need only visit the entries that exist from its first step to its last. It writes
 * nothing that differs from what the disk should have, so a crash in between does no further harm.
 */
export type Rewrite = Steps<readonly KeyRange[]>;

/** Paces a `Rewrite`. */
export interface RewriteBudget {
  /** Whether an entry of this size may be put now. If not, the caller yields, and then reads its state again. */
  take(bytes: number): boolean;
  /** Runs the next step at once, if the disk can take it. A caller that yields is also resumed at each tick. */
  readonly resume: () => void;
}

/** Each key that begins with these bytes, of which the last is below 255. */
export function rangeOf(...prefix: readonly number[]): KeyRange {
  return [Uint8Array.from(prefix), Uint8Array.from(prefix.with(-1, prefix.at(-1)! + 1))];
}

/** Runs the steps only while `isReady` holds. */
export function* onlyWhile<T>(isReady: () => boolean, steps: Steps<T>): Steps<T> {
  for (; ; yield) {
    const step = isReady() ? steps.next() : undefined;
    if (step?.done) return step.value;
  }
}
