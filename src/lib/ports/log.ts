export type LogFields = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

/**
 * Reports changes in the state of the node and the cluster, one line each; never one line per request. `event` is a
 * fixed text that says what happened and what to do; everything variable goes into `fields`.
 */
export interface Log {
  info(event: string, fields?: LogFields): void;
  warn(event: string, fields?: LogFields): void;
  error(event: string, fields?: LogFields): void;
  /** For `CONFIG SET log-level`; absent if that cannot change. */
  setLevel?(level: 'info' | 'warn' | 'error' | 'silent'): void;
}

/** A log that adds these fields to each line. */
export function withFields(log: Log, more: LogFields): Log {
  return {
    info: (event, fields) => log.info(event, { ...fields, ...more }),
    warn: (event, fields) => log.warn(event, { ...fields, ...more }),
    error: (event, fields) => log.error(event, { ...fields, ...more }),
  };
}
