// The auxiliary field in which `coterie server` marks the RDB files that it saves. Redis ignores unknown fields.

import type { SaveMark } from '../ports/dump-files.ts';
import { AUX, readHeader } from './file-items.ts';
import { RdbFormatError } from './rdb-error.ts';
import { RdbInput } from './rdb-input.ts';

const FIELD = 'coterie-save';

/** The auxiliary fields of a saved file. @param wallMs when the snapshot was taken. */
export function saveFields({ cluster, changes, node }: SaveMark, wallMs: number): Record<string, string> {
  return { [FIELD]: `${cluster} ${changes} ${node}`, ctime: String(Math.floor(wallMs / 1000)) };
}

/** @param head the first bytes of any file. @returns undefined unless they begin with `saveFields`. */
export function readSaveMark(head: Buffer): SaveMark | undefined {
  const input = new RdbInput(head);
  try {
    readHeader(input);
    if (input.u8() !== AUX || input.string().toString() !== FIELD) return undefined;
    const match = /^(\S+) (\d+) (.+)$/.exec(input.string().toString());
    return match === null ? undefined : { cluster: match[1]!, changes: Number(match[2]), node: match[3]! };
  } catch (error) {
    if (error instanceof RdbFormatError) return undefined;
    throw error;
  }
}
