import type { Histogram } from '../lib/histogram.ts';

/** What only the shell knows about the health of a node. */
export interface Vitals {
  /** How late the ticks have come: the time for which the event loop could not turn to something new. */
  readonly eventLoopDelay: Histogram;
  /** Seconds since the start in which the event loop has not been idle. */
  busySeconds(): number;
  /** The memory of the machine, or the limit of the container if that is less. */
  readonly memoryLimitBytes: number;
  /** The file system of the data directory, as of a few seconds ago. Undefined without one. */
  readonly disk: DiskRoom | undefined;
  /** Those in use. None without TLS. */
  certificates(): readonly CertificateFacts[];
}

export interface DiskRoom {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export interface CertificateFacts {
  /** The setting that names its file, such as `tls-cert-file`. */
  readonly setting: string;
  /** Unix milliseconds. Of several certificates in the file, the first that expires. */
  readonly expiresMs: number;
}
