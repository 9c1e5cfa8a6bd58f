/**
 * The errors that close a connection, worded as in Redis 7 (networking.c, `processInlineBuffer` and
 * `processMultibulkBuffer`), without `-ERR `. Only the last one is not from Redis, which does not check these bytes.
 */
export const PROTOCOL_ERROR = {
  tooBigInline: 'Protocol error: too big inline request',
  unbalancedQuotes: 'Protocol error: unbalanced quotes in request',
  tooBigCount: 'Protocol error: too big mbulk count string',
  invalidCount: 'Protocol error: invalid multibulk length',
  unauthenticatedCount: 'Protocol error: unauthenticated multibulk length',
  tooBigLength: 'Protocol error: too big bulk count string',
  invalidLength: 'Protocol error: invalid bulk length',
  unauthenticatedLength: 'Protocol error: unauthenticated bulk length',
  missingCrlf: 'Protocol error: expected CRLF after bulk',
} as const;

/** For the log only: the connection of a cross-protocol attack is closed without a reply. */
export const CROSS_PROTOCOL = 'Possible SECURITY ATTACK detected: POST or Host: is HTTP, not a Redis command';

/**
 * The error for an array element that is not a bulk string. Unlike in Redis, unprintable bytes are written as `\xHH`.
 * As in Redis, CR and LF become spaces.
 */
export function expectedDollar(got: number): string {
  return `Protocol error: expected '$', got '${printable(got)}'`;
}

function printable(byte: number): string {
  if (byte === 0x0d || byte === 0x0a) return ' ';
  if (byte >= 0x20 && byte <= 0x7e) return String.fromCharCode(byte);
  return `\\x${byte.toString(16).padStart(2, '0')}`;
}
