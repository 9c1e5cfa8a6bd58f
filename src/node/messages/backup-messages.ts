import { z } from 'zod';
import { IDENTIFIER } from '../../lib/identifier.ts';
import { type Parsed, parserOf } from '../../lib/message-schemas.ts';

const outcome = z.union([z.object({ path: z.string() }), z.object({ error: z.string() })]);

const message = z.discriminatedUnion('type', [
  /** Starts a backup. A retry with the same `id` only polls its status. The name becomes part of a path. */
  z.object({ type: z.literal('request'), id: z.number(), name: z.string().regex(IDENTIFIER) }),
  /** Has no outcome while the backup is running. */
  z.object({ type: z.literal('status'), id: z.number(), outcome: outcome.optional() }),
]);
export type BackupMessage = Parsed<typeof message>;

export const parseBackupMessage = parserOf(message);
