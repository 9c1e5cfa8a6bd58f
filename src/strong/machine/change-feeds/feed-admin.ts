import type { FeedAccess } from '../../../commands/core/context.ts';
import type { CommandKeys } from '../../../commands/execution/command-keys.ts';
import { READ, READ_WRITE } from '../../../commands/permissions/patterns.ts';
import type { CallerPermissions } from '../../../engine-host/caller-permissions.ts';
import { FEED_CLASSES, type FeedOptions, type FeedUpdate } from '../../../protocol/redis/change-feeds.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { WRONG_TYPE } from '../../../storage/records/value-type.ts';
import { Stream } from '../../../types/streams/stream.ts';
import type { ShardState } from '../shards/shard-state.ts';
import type { FeedDefinition } from './definitions.ts';
import { eventAt } from './events.ts';
import type { ReplicaFeeds } from './replica-feeds.ts';

/** Each change is compared with all feeds of its database. */
const MAX_FEEDS = 64;

const NO_KEY_PERMISSION = 'NOPERM No permissions to access a key';
const FOREIGN_STREAM =
  'ERR the stream has entries that no feed wrote, which this feed would trim: name another key, or delete this one';

interface AdminContext {
  readonly feeds: ReplicaFeeds;
  readonly shard: ShardState;
  readonly keys: CommandKeys;
  readonly permissions: CallerPermissions;
  /** The number of the keyspace's first database. */
  readonly firstDb: number;
}

/** Changes the definitions of feeds for a client, in the root shard. Other shards copy them (`script-copies.ts`). */
export class FeedAdmin implements FeedAccess {
  readonly #context: AdminContext;

  constructor(context: AdminContext) {
    this.#context = context;
  }

  set(update: FeedUpdate): void {
    const { feeds, shard, keys } = this.#context;
    const { dbIndex, shared } = keys.dataset;
    const replaced = this.#find(update.stream);
    const kept = keys.logVersion >= SINCE.feedUpdates ? replaced : undefined;
    const {
      stream,
      prefix = kept?.prefix ?? '',
      // A paused feed resumes.
      classes = kept?.classes || FEED_CLASSES,
      maxLength = kept?.maxLength,
    } = update;
    if (maxLength === undefined) throw new CommandError('ERR a feed needs MAXLEN');
    const options = { stream, prefix, classes, maxLength };
    const key = Buffer.from(stream, 'latin1');
    this.#authorize(options);
    if (replaced !== undefined) this.#authorize(replaced);
    else if (shard.feeds.length >= MAX_FEEDS) throw new CommandError(`ERR a keyspace has at most ${MAX_FEEDS} feeds`);
    const refusal = shard.serves(slotOf(key)) ? this.refusalOf(key) : undefined;
    if (refusal !== undefined) throw new CommandError(refusal);
    const feed = { id: replaced?.id ?? `${shared.nowMs}-${shared.version}`, dbIndex, ...options };
    feeds.define(replaced ? shard.feeds.with(shard.feeds.indexOf(replaced), feed) : [...shard.feeds, feed]);
  }

  /** The error if the key cannot be the stream of a feed. Only the shard that serves it knows. */
  refusalOf(key: Buffer): string | undefined {
    const { keys } = this.#context;
    if (!this.#mayUse(key)) return NO_KEY_PERMISSION;
    const type = keys.find(key)?.type;
    if (type !== 'stream') return type && WRONG_TYPE;
    if (keys.logVersion < SINCE.feedUpdates || this.#find(key.toString('latin1')) !== undefined) return undefined;
    const stream = new Stream(keys.open(key, type));
    // A deleted feed has left its stream with a `rescan` at the end.
    return stream.length === 0 || eventAt(stream, stream.length - 1) !== undefined ? undefined : FOREIGN_STREAM;
  }

  delete(stream: string): boolean {
    const { feeds, shard } = this.#context;
    const deleted = this.#find(stream);
    if (deleted === undefined) return false;
    this.#authorize(deleted);
    feeds.define(shard.feeds.filter(each => each !== deleted));
    return true;
  }

  list(): readonly FeedDefinition[] {
    const { shard, keys } = this.#context;
    return shard.feeds.filter(({ dbIndex }) => dbIndex === keys.dataset.dbIndex);
  }

  #find(stream: string): FeedDefinition | undefined {
    return this.list().find(each => each.stream === stream);
  }

  #authorize({ prefix, stream }: FeedOptions): void {
    const { permissions } = this.#context;
    if (permissions.caller !== undefined && !permissions.of(permissions.caller).hasPrefix(this.#db, prefix, READ))
      throw new CommandError("NOPERM No permissions to read all keys with the feed's prefix");
    if (!this.#mayUse(Buffer.from(stream, 'latin1'))) throw new CommandError(NO_KEY_PERMISSION);
  }

  #mayUse(stream: Buffer): boolean {
    const { permissions } = this.#context;
    return permissions.caller === undefined || permissions.of(permissions.caller).hasKey(this.#db, stream, READ_WRITE);
  }

  get #db(): number {
    return this.#context.firstDb + this.#context.keys.dataset.dbIndex;
  }
}
