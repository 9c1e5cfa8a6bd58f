import type { Steps } from '../lib/steps.ts';
import { DEFAULT_SEARCH_SETTINGS } from '../protocol/redis/search-settings.ts';
import { fail } from './errors.ts';

export const DEFAULT_TIMEOUT_MS = DEFAULT_SEARCH_SETTINGS['search-timeout'];

export const TIMED_OUT = 'Timeout limit was reached';

/** The start of the error for a query whose `TIMEOUT` has passed during a build. The progress follows. */
export const BUILD_TIMED_OUT = `${TIMED_OUT}: the index is`;

/** Fails steps that take too long. @param timeoutMs undefined for the default. */
export function* withTimeout<T>(steps: Steps<T>, timeoutMs: number | undefined, monotonicMs: () => number): Steps<T> {
  const untilMs = monotonicMs() + (timeoutMs ?? DEFAULT_TIMEOUT_MS);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    if (monotonicMs() > untilMs) fail(TIMED_OUT);
    yield;
  }
}
