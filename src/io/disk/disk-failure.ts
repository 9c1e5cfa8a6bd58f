import type { DiskFailure, DiskFailureKind } from '../../lib/ports/disk.ts';

/** A failure that the store has detected itself. */
export class StoreError extends Error {
  override readonly name: string = 'StoreError';
  readonly kind: DiskFailureKind;

  constructor(kind: DiskFailureKind, message: string) {
    super(message);
    this.kind = kind;
  }
}

/** `full` includes quotas and file descriptors. */
const BY_CODE: Readonly<Record<string, DiskFailureKind>> = {
  ENOSPC: 'full',
  EDQUOT: 'full',
  EFBIG: 'full',
  EMFILE: 'full',
  ENFILE: 'full',
  EROFS: 'read-only',
  EACCES: 'read-only',
  EPERM: 'read-only',
};

/** Classifies an error by what the node can do about it. Unknown errors are `io`. */
export function kindOf(error: unknown): DiskFailureKind {
  return error instanceof StoreError ? error.kind : (BY_CODE[(error as NodeJS.ErrnoException).code ?? ''] ?? 'io');
}

/** Whether a failed read means that the file's content is gone. */
export function isUnreadable(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'ENOENT' || code === 'EIO';
}

export function failureOf(error: unknown, doing: string): DiskFailure {
  return { kind: kindOf(error), message: `Cannot ${doing}: ${error instanceof Error ? error.message : error}` };
}
