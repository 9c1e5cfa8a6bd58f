import { z } from 'zod';
import { list, natural, type Parsed, parserOf } from '../../lib/message-schemas.ts';
import { decodeJsonField } from './json-field.ts';

/** A file has this auxiliary field once for each search index. Redis ignores unknown fields. */
export const INDEX_FIELD = 'coterie-index';

const savedIndex = z.object({ db: natural, name: z.string(), args: list(z.string()), aliases: list(z.string()) });
const parseIndex = parserOf(savedIndex);

/** The definition of an index outside of its keyspace. `args` follow the name in `FT.CREATE`. Strings are latin1. */
export type SavedIndex = Parsed<typeof savedIndex>;

/** @param json the value of `INDEX_FIELD`. @throws RdbFormatError */
export function decodeIndex(json: Buffer): SavedIndex {
  return decodeJsonField(json, parseIndex, 'the definition of a search index');
}
