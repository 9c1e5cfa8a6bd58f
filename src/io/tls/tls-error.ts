/** A setting or file of TLS cannot be used. The message is one line: where, what is wrong, and what is expected. */
export class TlsError extends Error {
  override readonly name = 'TlsError';
}
