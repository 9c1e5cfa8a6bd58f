import { vi } from 'vitest';
import { DEADLINE_MS } from './subprocess.ts';

export { DEADLINE_MS };

/**
 * Waits until the condition holds; an error counts as not yet.
 *
 * @param intervalMs the polling interval.
 * @throws after the deadline, with what was waited for.
 */
export function until(
  what: string,
  condition: () => Promise<boolean> | boolean,
  deadlineMs = DEADLINE_MS,
  intervalMs = 25,
): Promise<void> {
  const look = async (): Promise<void> => {
    const problem = await fileError(condition);
    if (problem !== undefined) throw new Error(`not in ${deadlineMs} ms: ${what}${problem}`);
  };
  return vi.waitFor(look, { timeout: deadlineMs, interval: intervalMs });
}

/** Repeats an action until it throws no error, as it may on a busy machine. @returns its result. */
export function retried<T>(action: () => Promise<T>): Promise<T> {
  return vi.waitFor(action, { timeout: DEADLINE_MS, interval: 25 });
}

/** Undefined when the condition holds, else what it has thrown, if anything. */
async function fileError(condition: () => Promise<boolean> | boolean): Promise<string | undefined> {
  try {
    return (await condition()) ? undefined : '';
  } catch (error) {
    return ` (${error})`;
  }
}
