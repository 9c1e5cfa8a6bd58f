/** The environment and the output of a command. */
export interface Shell {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Writes to standard output. */
  out(text: string): void;
  /** Whether the reader of standard output has closed it. */
  readonly isOutputClosed?: boolean;
  /** Writes to standard error. */
  err(text: string): void;
}
