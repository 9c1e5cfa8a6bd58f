import { SLICE_SIZE } from '../../commands/core/time-slicing.ts';
import type { Executor } from '../../commands/execution/executor.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST } from '../../lib/time-slices.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { replyingErrors } from '../../protocol/resp/command-error.ts';
import { errorReply } from '../../protocol/resp/encoded-reply.ts';
import type { Scripts } from '../../scripting/scripts/scripts.ts';
import { SHARD_OPERATIONS } from '../../search/shard-operations.ts';
import { OpenExpiringHash } from '../../types/collections/field-expiry/open-expiring-hash.ts';
import type { Databases } from '../../types/dataset/databases.ts';
import { CONFIRM, confirm, HAND_OVER, handOver, PUT_BACK, putBack } from './blocked-clients/legacy-deliveries.ts';
import { HAS_ELEMENTS, RESOLVE, replyHasElements, replyResolved } from './blocked-clients/readiness.ts';
import type { RunCommand } from './blocked-clients/undo-parts.ts';
import { UNDO_POP, UNDOABLE_POP, undoablePop, undoPop } from './blocked-clients/undoable-pops.ts';
import { FeedEvent } from './change-feeds/events.ts';
import { loadKeys } from './load-keys.ts';
import { GRANT_STEPS } from './requests/grants.ts';
import {
  COUNT_ALL,
  EVICT,
  LOAD_KEYS,
  RECORD_INDEX_BYTES,
  REMOVE_EXPIRED,
  REMOVE_EXPIRED_FIELDS,
} from './requests/internal-request.ts';
import { LIST_KEYS, listKeys } from './requests/key-listing.ts';
import { exportScripts, importScripts, listScripts } from './shards/script-copies.ts';
import type { ShardCommandContext } from './shards/shard-command-context.ts';
import {
  ADOPT_MAP,
  CACHE_SCRIPT,
  CHECK_STREAM,
  DELIVER_EVENTS,
  DROP_FOREIGN,
  EXPORT_SCRIPTS,
  EXPORT_SLOTS,
  HAS_BACKLOG,
  IMPORT_SCRIPTS,
  IMPORT_SLOTS,
  IN_SLOTS,
  LIST_SCRIPTS,
  MEASURE_SLOTS,
  PREPARE_IMPORT,
  RESTART_FEEDS,
  TRIM_OUTBOX,
  WANT_SHARDS,
} from './shards/shard-commands.ts';
import { isSharded, serverOf } from './shards/shard-map.ts';
import { exportSlots, measureSlots } from './shards/slot-export.ts';
import { importSlots, prepareImport } from './shards/slot-import.ts';
import { dropForeign, runInSlots } from './shards/slot-ranges.ts';

/** What an internal command runs on. */
export interface InternalContext extends ShardCommandContext {
  readonly scripts: Scripts;
  readonly executor: Executor;
  readonly databases: Databases;
  /** Runs an ordinary command to completion. */
  readonly run: RunCommand;
  /** Like `run`, but refuses a pop unless the disks take its undo record. */
  readonly runPop: RunCommand;
  /** Differs between replicas, so only a reply may depend on it. */
  hasDiskBacklog(): boolean;
}

/** A handler that may take several time slices returns its steps. */
type Handler = (context: InternalContext, args: readonly Buffer[]) => Steps<void> | void;

/** The commands that a keyspace puts into its log, or reads with. Clients cannot send them. */
export const INTERNAL_COMMANDS: ReadonlyMap<string, Handler> = new Map<string, Handler>([
  ['watch', replyVersions],
  [REMOVE_EXPIRED, onServedKeys(1, removeExpired)],
  [REMOVE_EXPIRED_FIELDS, onServedKeys(1, removeExpiredFields)],
  [EVICT, onServedKeys(2, evict)],
  [COUNT_ALL, ({ keys, databases }) => keys.reply.integer(databases.keyCount)],
  [LIST_KEYS, ({ keys, shard }, args) => keys.reply.bulk(listKeys(keys.dataset, shard.map, args))],
  [HAS_ELEMENTS, ({ keys }, args) => replyHasElements(keys, args.slice(1))],
  [RESOLVE, ({ keys }, args) => replyingErrors(keys.reply, () => replyResolved(keys, args.slice(1)))],
  [UNDOABLE_POP, ({ keys, databases, runPop }, args) => undoablePop(keys, databases, args, runPop)],
  [UNDO_POP, undoServedPop],
  [ADOPT_MAP, ({ keys, shard }, [, map]) => keys.reply.integer(Number(shard.adopt(map!)))],
  [WANT_SHARDS, setRegister('wanted')],
  [IN_SLOTS, (context, args) => runInSlots(context, args, context.run)],
  [DROP_FOREIGN, dropForeign],
  [MEASURE_SLOTS, measureSlots],
  [PREPARE_IMPORT, prepareImport],
  [HAS_BACKLOG, ({ keys, hasDiskBacklog }) => keys.reply.integer(Number(hasDiskBacklog()))],
  [EXPORT_SLOTS, exportSlots],
  [IMPORT_SLOTS, importSlots],
  [LOAD_KEYS, loadKeys],
  [CACHE_SCRIPT, ({ scripts }, [, source]) => scripts.cache(source!)],
  [LIST_SCRIPTS, listScripts],
  [EXPORT_SCRIPTS, exportScripts],
  [IMPORT_SCRIPTS, importScripts],
  [CHECK_STREAM, checkStream],
  [DELIVER_EVENTS, deliverEvents],
  [TRIM_OUTBOX, trimOutbox],
  [RESTART_FEEDS, restartFeeds],
  [RECORD_INDEX_BYTES, setRegister('indexBytes')],
  ...SHARD_OPERATIONS.map((name): [string, Handler] => [name, ({ search }, args) => search.start(args)]),
  // The applier has read it ahead of its turn.
  [GRANT_STEPS, ({ keys }) => keys.reply.ok()],
  // Only 0.3.0 and 0.4.0 propose these.
  [HAND_OVER, ({ keys, run }, args) => handOver(keys, args, run)],
  [
    PUT_BACK,
    ({ keys, databases, run, effects }, args) => putBack(keys, databases, args, run, push => effects.lost(push)),
  ],
  [CONFIRM, ({ keys, databases, run }, args) => confirm(keys, databases, args, run)],
]);

/** Spares the keys of slots in transit, which may be half copied. @param first the index of the first key. */
function onServedKeys(first: number, handler: Handler): Handler {
  return (context, args) => {
    const { map, id } = context.shard;
    return handler(
      context,
      isSharded(map) ? args.filter((key, i) => i < first || serverOf(map, slotOf(key)) === id) : args,
    );
  };
}

/** Only a record from before the first resharding can be in another shard than its key. */
function undoServedPop(
  { keys, databases, run, effects, shard }: InternalContext,
  args: readonly Buffer[],
): Steps<void> {
  function* runIfServed(push: readonly Buffer[]): Steps<Buffer> {
    return shard.serves(slotOf(push[1]!)) ? yield* run(push) : errorReply('ERR the key has moved to another shard');
  }
  return undoPop(keys, databases, args, runIfServed, push => effects.lost(push));
}

function setRegister(name: 'wanted' | 'indexBytes'): Handler {
  return ({ keys, shard }, [, value]) => {
    shard[name].set(value!);
    keys.reply.ok();
  };
}

/** For `WATCH`. The session keeps the versions. */
function replyVersions({ keys: { reply, dataset } }: InternalContext, [, ...watched]: readonly Buffer[]): void {
  reply.array(watched.length);
  for (const key of watched) reply.integer(dataset.versionOf(key));
}

/** A key that has changed since it was chosen may have lost its expiry, or be another one after `SWAPDB`. */
function evict(
  { keys: { reply, dataset }, effects, feeds }: InternalContext,
  [, version, ...chosen]: readonly Buffer[],
): void {
  const chosenAt = Number(version!.toString('latin1'));
  feeds.recorder.cause = 'eviction';
  for (const key of chosen) {
    if (!dataset.has(key)) dataset.removeExpired(key);
    else if (dataset.versionOf(key) <= chosenAt && dataset.remove(key)) effects.evicted(key);
  }
  feeds.recorder.cause = undefined;
  reply.ok();
}

function* removeExpired({ keys, pause }: InternalContext, args: readonly Buffer[]): Steps<void> {
  const { work } = keys.dataset;
  for (let i = 1; i < args.length; i++) {
    keys.dataset.removeExpired(args[i]!);
    work.add(COST.record);
    if (work.isSpent) yield* pause();
  }
  keys.reply.ok();
}

/**
 * The fields that one command deletes, so that clients' commands run between the parts of a mass expiry. Changing it
 * needs a new log version.
 */
const MAX_REMOVED = 10_000;

function* removeExpiredFields({ executor, pause }: InternalContext, [, ...keys]: readonly Buffer[]): Steps<void> {
  const { work } = executor.keys.dataset;
  let left = MAX_REMOVED;
  executor.keys.events?.begin('hexpired', []);
  for (const key of keys)
    for (let removed = SLICE_SIZE; removed === SLICE_SIZE && left > 0; left -= removed) {
      removed = removeSome(executor, key, Math.min(left, SLICE_SIZE));
      if (work.isSpent) yield* pause();
    }
  executor.keys.reply.ok();
}

/** The key may have changed since the leader named it. @returns the number of fields deleted. */
function removeSome(executor: Executor, key: Buffer, limit: number): number {
  let removed = 0;
  executor.run(() => {
    const hash = executor.keys.find(key)?.type === 'hash' ? executor.keys.open(key, 'hash') : undefined;
    if (hash instanceof OpenExpiringHash) removed = hash.removeExpired(limit);
    // An expired key would otherwise be named again and again, until it is removed.
    else executor.keys.dataset.collections.expiringHashes.delete(key);
  });
  return removed;
}

// The handlers of the internal commands of change feeds.

function checkStream({ keys, feedAdmin }: ShardCommandContext, [, key]: readonly Buffer[]): void {
  const refusal = feedAdmin.refusalOf(key!);
  if (refusal === undefined) keys.reply.ok();
  else keys.reply.error(refusal);
}

function* deliverEvents(
  { keys, feeds, pause }: ShardCommandContext,
  [, , id, sender, first, ...chunks]: readonly Buffer[],
): Steps<void> {
  const feed = feeds.find(String(id));
  // The sender tries again until both shards have the same definitions.
  if (feed === undefined) return keys.reply.error('UNAVAILABLE no such feed');
  for (const _ of feed.receive(String(sender), { first: Number(first), chunks })) yield* pause();
  keys.reply.ok();
}

function trimOutbox({ keys, feeds }: ShardCommandContext, [, id, sender, next]: readonly Buffer[]): void {
  const feed = feeds.find(String(id));
  if (feed?.sender === String(sender)) feed.outbox.removeBefore(Number(next));
  keys.reply.ok();
}

function restartFeeds({ keys, feeds, shard }: ShardCommandContext, [, generation]: readonly Buffer[]): void {
  keys.reply.ok();
  if (shard.feedGeneration.get() === Number(generation)) return;
  shard.feedGeneration.set(generation!);
  for (const feed of feeds.all) {
    feed.outbox.delete();
    feeds.recorder.add(feed, FeedEvent.rescan);
  }
}
