/**
 * Bounds how much one client can make a node buffer. A request that exceeds a limit is rejected; one exactly at the
 * limit is accepted.
 */
export interface RequestLimits {
  /** The largest bulk string in bytes. Default: 536870912, as Redis's `proto-max-bulk-len`. */
  readonly maxBulkBytes: number;
  /** The limit on a command's arguments, including its name. Default: 2097153. */
  readonly maxArguments: number;
  /** The longest line in bytes: an inline command, or the header of an array or bulk string. Default: 65536. */
  readonly maxInlineBytes: number;
  /** The limit on a multibulk command's arguments before authentication. Default: 10. */
  readonly maxUnauthenticatedArguments: number;
  /** The largest bulk string in bytes before authentication. Default: 16384. */
  readonly maxUnauthenticatedBulkBytes: number;
}

/**
 * Redis's limits, except for the argument count, which allows 1,048,576 key-value pairs. Redis has had no such limit
 * since version 7, but here each argument takes 100 bytes of the JavaScript heap.
 */
export const DEFAULT_REQUEST_LIMITS: RequestLimits = {
  maxBulkBytes: 512 * 1024 * 1024,
  maxArguments: 1 + 2 * 1024 * 1024,
  maxInlineBytes: 64 * 1024,
  maxUnauthenticatedArguments: 10,
  maxUnauthenticatedBulkBytes: 16 * 1024,
};
