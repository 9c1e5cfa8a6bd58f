import { z } from 'zod';
import { actor, list, name, natural, type Parsed, parserOf, uint32 } from '../../lib/message-schemas.ts';
import { MAX_MEMBERS } from '../../raft/configuration.ts';

const replicaReport = z.object({
  /** The group's live leader, if the node knows of one. */
  leader: name.nullable(),
  /** The number of the latest generation that the node has heard of. */
  generation: natural,
  mapVersion: natural,
  /** Whether the node is receiving a snapshot, and has its former keys only on disk. */
  needsRestart: z.boolean(),
  /** Whether an earlier recovery has chosen the node, which is still applying its log. */
  isBootstrapping: z.boolean(),
  /** Null if the node has no member, or that has no entry yet. */
  log: z
    .object({
      member: actor,
      voters: list(actor, MAX_MEMBERS),
      lastTerm: natural,
      lastIndex: natural,
      /** Whether the member has halted at an entry that throws. */
      hasFailed: z.boolean(),
    })
    .nullable(),
});

/** What one node has of a Raft group. */
export type ReplicaReport = Parsed<typeof replicaReport>;

const recoveryMessage = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('describe'), id: natural, shard: uint32 }),
  z.object({ kind: z.literal('described'), id: natural, report: replicaReport }),
  z.object({ kind: z.literal('bootstrap'), id: natural, shard: uint32, generation: natural }),
  z.object({ kind: z.literal('bootstrapped'), id: natural, error: z.string().nullable() }),
]);

/**
 * The messages of `COTERIE GROUPS BOOTSTRAP`:
 * - `describe` → `described`: every live member reports its replica.
 * - `bootstrap` → `bootstrapped`: the node with the best one starts the next generation of the group.
 */
export type RecoveryMessage = Parsed<typeof recoveryMessage>;

export const parseRecoveryMessage = parserOf(recoveryMessage);
