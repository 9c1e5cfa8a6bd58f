import { z } from 'zod';
import type { ReplicaConflict, ReplicaVersion } from '../../commands/ports/replication.ts';
import { bytes, list, type Parsed, parserOf } from '../../lib/message-schemas.ts';

const text = z.string();
/** Safe to write as an integer reply. */
const integer = z.int();

/** A malformed detail is dropped, so that the operator still sees the rest of the version. */
function detail<T>(schema: z.ZodType<T>) {
  return schema.optional().catch(undefined);
}

const conflict: z.ZodType<ReplicaConflict> = z.object({
  dot: text,
  writtenMs: integer,
  length: detail(integer),
  field: detail(bytes),
  value: detail(bytes),
});

const version: z.ZodType<ReplicaVersion> = z.object({
  node: text,
  status: z.enum(['value', 'tombstone', 'absent']),
  refilling: z.boolean().catch(false),
  dot: detail(text),
  digest: detail(text),
  writtenMs: detail(integer),
  type: detail(text),
  length: detail(integer),
  elements: detail(integer),
  expiryAtMs: detail(integer),
  vector: detail(list(text)),
  hintsFor: detail(list(text)),
  conflicts: detail(list(conflict)),
});

/** A request for a replica's version of a key, and the response. */
const message = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('ask'),
    id: z.number(),
    db: z.number(),
    key: bytes,
    what: z.enum(['version', 'conflicts']),
  }),
  z.object({ type: z.literal('answer'), id: z.number(), version }),
]);
export type ExplainMessage = Parsed<typeof message>;

export const parseExplainMessage = parserOf(message);
