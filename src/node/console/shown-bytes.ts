import type { ShownBytes } from './views.ts';

/** In latin1: what may be one character of UTF-8, or else one byte. */
const SEQUENCE = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|./gs;
/** Characters that cannot be seen, pass for a blank, or turn the direction of text; and what malformed UTF-8 decodes to. */
const HIDDEN = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\ufffd]/u;

/** Keys are bytes. Those that are no visible character of UTF-8 become escapes, so that none is lost or does harm. */
export function shownBytes(bytes: Uint8Array): ShownBytes {
  const parts = [''];
  for (const [sequence] of Buffer.from(bytes).toString('latin1').matchAll(SEQUENCE)) {
    const encoded = Buffer.from(sequence, 'latin1');
    const character = encoded.toString();
    if (HIDDEN.test(character)) parts.push(encoded.toString('hex').replaceAll(/../g, '\\x$&'), '');
    else parts[parts.length - 1] += character;
  }
  return parts;
}
