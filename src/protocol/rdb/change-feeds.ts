import { z } from 'zod';
import { natural, type Parsed, parserOf } from '../../lib/message-schemas.ts';
import { decodeJsonField } from './json-field.ts';

/** A file has this auxiliary field once for each change feed. */
export const FEED_FIELD = 'coterie-feed';

const savedFeed = z.object({
  db: natural,
  stream: z.string(),
  prefix: z.string(),
  classes: z.string(),
  maxLength: natural,
});
const parseFeed = parserOf(savedFeed);

/** The definition of a feed outside of its keyspace: its database, and `FeedOptions`. */
export type SavedFeed = Parsed<typeof savedFeed>;

/** @param json the value of `FEED_FIELD`. @throws RdbFormatError */
export function decodeFeed(json: Buffer): SavedFeed {
  return decodeJsonField(json, parseFeed, 'the definition of a change feed');
}
