/** The input is corrupt or not in a Redis format. The message is a sentence fragment. */
export class RdbFormatError extends Error {
  override readonly name: string = 'RdbFormatError';
}

/** The input is truncated, but more may follow. */
export class MissingBytesError extends RdbFormatError {
  override readonly name = 'MissingBytesError';
  readonly missing: number;

  constructor(missing: number) {
    super('it ends too early');
    this.missing = missing;
  }
}

/** A string exceeds the supported length. */
export class StringTooLongError extends RdbFormatError {
  override readonly name = 'StringTooLongError';
}

/** The input is valid, but uses a feature that Coterie lacks. */
export class UnsupportedError extends RdbFormatError {
  override readonly name = 'UnsupportedError';
}
