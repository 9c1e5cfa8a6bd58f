import { hash } from 'node:crypto';

export { timingSafeEqual } from 'node:crypto';

/** The SHA-1 digest in lower-case hexadecimal. */
export function sha1Hex(bytes: Uint8Array): string {
  return hash('sha1', bytes);
}

/** The SHA-256 digest in lower-case hexadecimal. */
export function sha256Hex(bytes: Uint8Array): string {
  return hash('sha256', bytes);
}
