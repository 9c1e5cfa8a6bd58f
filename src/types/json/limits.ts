import { CommandError } from '../../protocol/resp/command-error.ts';

/** Applies to a document's canonical text, and to an argument. */
export const MAX_DOCUMENT_BYTES = 64 << 20;
/** How deep arrays and objects may be nested. */
export const MAX_DEPTH = 128;
/** Applies to a member's name with its quotes and escapes. */
export const MAX_NAME_BYTES = 64 << 10;
export const MAX_PATH_BYTES = 64 << 10;
/** How many values one segment of a path may select. */
export const MAX_MATCHES = 1_000_000;

export function checkSize(bytes: number): void {
  if (bytes > MAX_DOCUMENT_BYTES) throw new CommandError(`ERR a JSON document has at most ${MAX_DOCUMENT_BYTES} bytes`);
}

export function checkDepth(depth: number): void {
  if (depth > MAX_DEPTH) throw new CommandError('ERR recursion limit exceeded');
}

export function checkName(bytes: number): void {
  if (bytes > MAX_NAME_BYTES) throw new CommandError(`ERR a JSON member name has at most ${MAX_NAME_BYTES} bytes`);
}
