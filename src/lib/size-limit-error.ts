/**
 * Whether V8 has refused to make a string or a BigInt because of its size. Unlike a failed allocation or a stack overflow,
 * that depends only on the input, and so happens on every machine.
 */
export function isSizeLimitError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ('code' in error) return error.code === 'ERR_STRING_TOO_LONG';
  return /^(?:Invalid string length|Maximum BigInt size exceeded|Cannot convert .*… to a BigInt)$/s.test(error.message);
}
