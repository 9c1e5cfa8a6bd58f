/**
 * The format of the stream after the handshake (docs/internals/bus.md):
 *
 *     ┌──────────┬────────────────────┬───────────┐
 *     │ kind: u8 │ payload bytes: u24 │ payload … │   big-endian
 *     └──────────┴────────────────────┴───────────┘
 *
 * A message of at most `MAX_PAYLOAD_BYTES` is one `WHOLE` frame. A larger one is split: an `OPENING` frame (the
 * message's length as u32, then its first bytes), then `FRAGMENT` frames. `WHOLE` frames may come between them.
 */
export const HEADER_BYTES = 4;

/** The largest frame payload, which bounds how long a small message waits. */
export const MAX_PAYLOAD_BYTES = 65_536;

export const WHOLE = 0;
export const OPENING = 1;
export const FRAGMENT = 2;
/** The only kind that the acceptor sends to the dialler (receipt.ts). */
export const RECEIPT = 3;

/** Size of the length prefix in an `OPENING` payload. */
export const TOTAL_BYTES = 4;

/** Writes a frame's header at `at`. */
export function writeHeader(into: Uint8Array, at: number, kind: number, payloadBytes: number): void {
  into[at] = kind;
  into[at + 1] = payloadBytes >>> 16;
  into[at + 2] = payloadBytes >>> 8;
  into[at + 3] = payloadBytes;
}
