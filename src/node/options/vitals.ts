import type { Histogram } from '../../lib/histogram.ts';

/** Health data that only the I/O layer can measure. */
export interface Vitals {
  /** How late ticks have fired, that is, how long the event loop was blocked. */
  readonly eventLoopDelay: Histogram;
  /** Seconds that the event loop has been busy since startup. */
  busySeconds(): number;
  /** The machine's memory, or the container's limit if that is lower. */
  readonly memoryLimitBytes: number;
  /** The file system of the data directory, as of a few seconds ago. Undefined without one. */
  readonly disk: DiskSpace | undefined;
  /** The certificates in use. Empty without TLS. */
  certificates(): readonly CertificateInfo[];
}

export interface DiskSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export interface CertificateInfo {
  /** The setting that names its file, such as `tls-cert-file`. */
  readonly setting: string;
  /** Unix milliseconds. The earliest expiry if the file has several certificates. */
  readonly expiresMs: number;
}
