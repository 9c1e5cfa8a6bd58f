import { z } from 'zod';
import type { Peer } from '../../cluster/peers/peer.ts';
import { bytes, list, natural, type Parsed, parserOf, uint32 } from '../../lib/message-schemas.ts';
import { MAX_DB, MAX_SHARDS } from '../../protocol/redis/databases.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';

const slot = natural.lt(SLOT_COUNT);
/** The reader chooses it at random. */
const id = z.string().max(32);

const summary = z.object({
  mapVersion: natural,
  slots: list(z.object({ first: slot, last: slot }), SLOT_COUNT),
  /** The shard for which some of the slots are frozen. It may already have later writes to them. */
  frozenFor: uint32.nullable(),
  /** The shard's count of changes. */
  changes: natural,
  /** The databases that have keys. */
  databases: list(z.object({ dbIndex: natural, hasFieldExpiry: z.boolean() })),
  /** Empty except in the root shard. */
  libraries: list(z.object({ name: z.string(), code: bytes })),
  /** The root shard's search indexes, as `encodeCatalog`. */
  catalog: bytes.optional(),
  /** Its change feeds, as `encodeFeeds`. */
  feeds: bytes.optional(),
});

/** What an RDB file must know of a shard's snapshot before its first key. */
export type SnapshotSummary = Parsed<typeof summary>;

const filter = z.object({
  databases: list(natural, MAX_DB + 1),
  hasFieldExpiry: z.boolean(),
  compresses: z.boolean().optional(),
});

const copyMessage = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('open'), id, shard: uint32 }),
  z.object({ kind: z.literal('opened'), id, summary, encodesKeys: z.literal(true) }),
  z.object({ kind: z.literal('read'), id, offset: natural, filter }),
  z.object({ kind: z.literal('chunk'), id, offset: natural, data: bytes, isLast: z.boolean() }),
  z.object({ kind: z.literal('keep'), id }),
  z.object({ kind: z.literal('close'), id }),
  z.object({ kind: z.literal('gone'), id }),
  z.object({ kind: z.literal('count') }),
  z.object({ kind: z.literal('counts'), counts: list(z.object({ shard: uint32, changes: natural }), MAX_SHARDS) }),
]);

/**
 * With these messages a node saves or exports the shards of which it has no replica:
 * - `open` → `opened`: a voter takes a snapshot that has all acknowledged writes. A reader on 0.8.0 needs `encodesKeys`.
 * - `read` → `chunk`: the reader pulls it at its own pace. The chunks are those of `KeyChunks`.
 * - `keep`, `close`: the reader still needs it, or no longer does.
 * - `gone`: the response if the voter has no such snapshot, or cannot take one.
 * - `count` → `counts`: the changes in each shard of the receiver, for the save rules.
 */
export type CopyMessage = Parsed<typeof copyMessage>;

export type SendCopyMessage = (to: Peer, message: CopyMessage) => void;

export const parseCopyMessage = parserOf(copyMessage);
