import type { EscapedBytes } from './views.ts';

/** Matches, in latin1, a possible UTF-8 sequence or else one byte. */
const SEQUENCE = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|./gs;
/** Invisible, blank-like and bidirectional control characters, and the replacement character for malformed UTF-8. */
const HIDDEN = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\ufffd]/u;

/** Escapes every byte that is not part of a visible UTF-8 character, so that keys display safely and losslessly. */
export function escapeBytes(bytes: Uint8Array): EscapedBytes {
  const parts = [''];
  for (const [sequence] of Buffer.from(bytes).toString('latin1').matchAll(SEQUENCE)) {
    const encoded = Buffer.from(sequence, 'latin1');
    const character = encoded.toString();
    if (HIDDEN.test(character)) parts.push(encoded.toString('hex').replaceAll(/../g, '\\x$&'), '');
    else parts[parts.length - 1] += character;
  }
  return parts;
}
