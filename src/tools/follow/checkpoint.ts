import { z } from 'zod';
import { Failure } from '../../io/process/failure.ts';
import { CHECKPOINT_KEY } from '../../protocol/redis/key-limits.ts';

const STREAM_POSITION = z.object({
  replicationId: z.string(),
  /** The offset of the next command or transaction of the source. */
  offset: z.number(),
  /** The source database that is selected at `offset`. */
  db: z.number(),
  /** How many requests of that command or transaction have been applied: a large one takes several batches. */
  applied: z.number(),
});

const SOURCE_CHECKPOINT = z.object({
  format: z.literal(1),
  /** The source's address. */
  source: z.string(),
  /** Pairs of a source and a target database. */
  databases: z.array(z.tuple([z.number(), z.number()])),
  /** `snapshot`: the data is incomplete, and needs a full sync. `finish`: the expiry times are being restored. */
  phase: z.enum(['snapshot', 'stream', 'finish']),
  /** Absent in the phase `snapshot`. */
  position: STREAM_POSITION.optional(),
  /** As in `FileOrigin`. */
  redisMajor: z.number().optional(),
  /** Whether any key has got a postponed expiry. */
  hasExpiries: z.boolean(),
  /** The same for hash fields. */
  hasFieldExpiries: z.boolean().optional(),
  /** The source databases that have had keys or writes, but are not imported. */
  omittedDatabases: z.array(z.number()).optional(),
});

const MASTER_PROGRESS = z.object({
  /** A digest of the master's slots, which identifies it after a failover. */
  slots: z.string(),
  /** As in `slot-marks.ts`: the run, and the number of the last write before the checkpoint. */
  run: z.string(),
  sequence: z.number(),
  checkpoint: SOURCE_CHECKPOINT,
});

const CHECKPOINT = SOURCE_CHECKPOINT.extend({
  /** Only for a Redis Cluster, in the order of their first slots. */
  masters: z.array(MASTER_PROGRESS).optional(),
  /** The masters' configuration epochs when the import began. */
  epochs: z.array(z.number()).optional(),
  /** Why the import of a Redis Cluster can neither be resumed nor finished. */
  abandoned: z.string().optional(),
});

export type MasterProgress = Readonly<z.infer<typeof MASTER_PROGRESS>>;
export type StreamPosition = Readonly<z.infer<typeof STREAM_POSITION>>;

/** The progress of an import, which is stored in the cluster together with the data. */
export type Checkpoint = Readonly<z.infer<typeof CHECKPOINT>>;

/** @throws Failure */
export function parseCheckpoint(text: string): Checkpoint {
  try {
    return CHECKPOINT.parse(JSON.parse(text));
  } catch {
    throw new Failure(1, `the key ${CHECKPOINT_KEY} is not a checkpoint of this version: delete it, and use --replace`);
  }
}
