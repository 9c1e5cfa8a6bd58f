export const QUOTE = 0x22;
export const COMMA = 0x2c;
export const COLON = 0x3a;
export const OPEN_ARRAY = 0x5b;
export const BACKSLASH = 0x5c;
export const CLOSE_ARRAY = 0x5d;
export const OPEN_OBJECT = 0x7b;
export const CLOSE_OBJECT = 0x7d;

export function isOpening(byte: number): boolean {
  return byte === OPEN_ARRAY || byte === OPEN_OBJECT;
}

export function isClosing(byte: number): boolean {
  return byte === CLOSE_ARRAY || byte === CLOSE_OBJECT;
}

export function isDigit(byte: number): boolean {
  return byte >= 0x30 && byte <= 0x39;
}

export function startsNumber(byte: number): boolean {
  return isDigit(byte) || byte === 0x2d;
}

/** The offset of the quote that ends the string at `start`; `limit` or more if it is not before that. */
export function closingQuote(text: Uint8Array, start: number, limit = text.length): number {
  let at = start + 1;
  while (at < limit && text[at] !== QUOTE) at += text[at] === BACKSLASH ? 2 : 1;
  return at;
}

/** FNV-1a of the string at `start`, with a final mix. Stored name filters depend on it. */
export function hashOfName(text: Uint8Array, start: number): number {
  const end = closingQuote(text, start);
  let hash = 0x811c9dc5 | 0;
  for (let at = start + 1; at < end; at++) hash = Math.imul(hash ^ text[at]!, 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  return hash ^ (hash >>> 13);
}
