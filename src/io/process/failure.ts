/** Makes the command print these lines on standard error and exit: with 1 for a failure, with 2 for a usage error. */
export class Failure extends Error {
  override readonly name = 'Failure';
  readonly lines: readonly string[];
  readonly status: 1 | 2;

  constructor(status: 1 | 2, ...lines: string[]) {
    super(lines.join('\n'));
    this.status = status;
    this.lines = lines;
  }

  /** Keeps the error that this failure reports, for `isInterruption`. */
  causedBy(cause: unknown): this {
    this.cause = cause;
    return this;
  }
}
