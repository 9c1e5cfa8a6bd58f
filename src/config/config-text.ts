import type { ConfigFileProblem } from './config-file.ts';

/** The advice for a file in another encoding. Errors never quote the file, which may contain a password. */
const SAVE_AS_UTF8 = 'save the file as UTF-8';

/**
 * Decodes a configuration file: UTF-8 with or without a byte-order mark, or UTF-16 with one, as Windows saves it.
 *
 * Invalid bytes are rejected, not replaced: that would silently alter a password such as `Zoë` in a legacy code page.
 */
export function decodeConfigFile(bytes: Uint8Array): string | ConfigFileProblem {
  const utf16 = utf16Of(bytes);
  if (utf16 !== undefined) {
    const text = decode(utf16, bytes);
    return text ?? { line: 1, reason: `not valid UTF-16, though it begins like it; ${SAVE_AS_UTF8}` };
  }
  const text = decode('utf-8', bytes);
  if (text === undefined) {
    return { line: firstLineNotUtf8(bytes), reason: `not UTF-8, perhaps a legacy code page; ${SAVE_AS_UTF8}` };
  }
  const zero = bytes.indexOf(0);
  if (zero === -1) return text;
  return { line: lineAt(bytes, zero), reason: `a zero byte, perhaps of UTF-16 without its mark; ${SAVE_AS_UTF8}` };
}

/** Like `decodeConfigFile`, but comments may be in any encoding, as in Redis. They become empty. */
export function decodeRedisConf(bytes: Buffer): string | ConfigFileProblem {
  if (utf16Of(bytes) !== undefined) return decodeConfigFile(bytes);
  const withoutComments = bytes.toString('latin1').replaceAll(/^(\xef\xbb\xbf)?[ \t]*#(?!!coterie )[^\r\n\0]*/gm, '');
  return decodeConfigFile(Buffer.from(withoutComments, 'latin1'));
}

/** The encoding indicated by a UTF-16 byte-order mark; undefined if there is none. */
function utf16Of([first, second]: Uint8Array): 'utf-16le' | 'utf-16be' | undefined {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : undefined;
}

/** The text without its byte-order mark; undefined if the bytes are not valid in this encoding. */
function decode(encoding: string, bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

const LINE_END = /\r\n?|\n/;

/** No multi-byte UTF-8 sequence contains a CR or LF, so each line can be validated separately. */
function firstLineNotUtf8(bytes: Uint8Array): number {
  return linesOf(bytes).findIndex(line => decode('utf-8', Buffer.from(line, 'latin1')) === undefined) + 1;
}

function lineAt(bytes: Uint8Array, offset: number): number {
  return linesOf(bytes.subarray(0, offset)).length;
}

/** In latin1. */
function linesOf(bytes: Uint8Array): string[] {
  return Buffer.from(bytes).toString('latin1').split(LINE_END);
}
