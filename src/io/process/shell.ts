import { escapeControls } from '../../lib/escape-controls.ts';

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

/** Escapes the control characters in all output, which may quote keys and the errors of other servers. */
export function escaping(shell: Shell): Shell {
  return {
    env: shell.env,
    out: text => shell.out(escapeControls(text)),
    get isOutputClosed() {
      return shell.isOutputClosed === true;
    },
    err: text => shell.err(escapeControls(text)),
  };
}
