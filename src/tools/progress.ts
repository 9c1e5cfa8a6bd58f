import type { Shell } from '../io/process/shell.ts';

const REPORT_MS = 10_000;

export function megabytes(bytes: number): number {
  return Math.round(bytes / 1e6);
}

/** Prints progress periodically while the action runs. */
export async function reporting<T>(shell: Shell, progress: () => string, action: () => Promise<T>): Promise<T> {
  const timer = setInterval(() => shell.err(`coterie: ${progress()}\n`), REPORT_MS);
  try {
    return await action();
  } finally {
    clearInterval(timer);
  }
}
