/**
 * Long work divided into time slices that are short enough to run between two requests. The last step returns the
 * result. The caller decides how many steps to run at a time, so the work itself needs no clock.
 */
export type Steps<T> = Generator<void, T, void>;

/** Work that is already done. */
// biome-ignore lint/correctness/useYield: its only step returns the result.
export function* finished<T>(result: T): Steps<T> {
  return result;
}

/** Runs all remaining steps at once. @returns the result. */
export function runAllSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Runs the first step now, and each further one in its own event-loop iteration. */
export function runInSlices<T>(steps: Steps<T>, later: (action: () => void) => void, done: (result: T) => void): void {
  const step = steps.next();
  if (step.done) done(step.value);
  else later(() => runInSlices(steps, later, done));
}

/** For a stream in which undefined marks the end of a step. */
export function pausing<T>(steps: Steps<T>): Generator<undefined, T, void> {
  return steps as Generator<undefined, T, void>;
}
