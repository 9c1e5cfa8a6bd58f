// The auxiliary field in which `coterie server` marks the RDB files that it saves. Redis ignores unknown fields.

import type { SaveMark } from '../../lib/ports/dump-files.ts';
import { AUX, readHeader } from './file-items.ts';
import { RdbFormatError } from './rdb-error.ts';
import { RdbInput } from './rdb-input.ts';

const FIELD = 'coterie-save';
const SHARDS_FIELD = 'coterie-shards';

/** The auxiliary fields of a saved file. @param wallMs when the snapshot was taken. */
export function saveFields({ cluster, changes, node, shards = 1 }: SaveMark, wallMs: number): Record<string, string> {
  const ctime = String(Math.floor(wallMs / 1000));
  return { [FIELD]: `${cluster} ${changes} ${node}`, [SHARDS_FIELD]: String(shards), ctime };
}

/** @param head the first bytes of any file. @returns undefined unless they begin with `saveFields`. */
export function readSaveMark(head: Buffer): SaveMark | undefined {
  const input = new RdbInput(head);
  const field = (name: string): string | undefined =>
    input.u8() === AUX && input.string().toString() === name ? input.string().toString() : undefined;
  try {
    readHeader(input);
    const match = /^(\S+) (\d+) (.+)$/.exec(field(FIELD) ?? '');
    if (match === null) return undefined;
    const shards = Number(field(SHARDS_FIELD)) || undefined;
    return { cluster: match[1]!, changes: Number(match[2]), node: match[3]!, shards };
  } catch (error) {
    if (error instanceof RdbFormatError) return undefined;
    throw error;
  }
}
