import { READ, READ_WRITE } from '../../../commands/acl/patterns.ts';
import type { FeedAccess } from '../../../commands/core/context.ts';
import type { CommandKeys } from '../../../commands/execution/command-keys.ts';
import type { FeedOptions } from '../../../protocol/redis/change-feeds.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { WRONG_TYPE } from '../../../storage/records/value-type.ts';
import type { CallerPermissions } from '../../caller-permissions.ts';
import type { ShardState } from '../shards/shard-state.ts';
import type { FeedDefinition } from './definitions.ts';
import type { ReplicaFeeds } from './replica-feeds.ts';

/** Each change is compared with all feeds of its database. */
const MAX_FEEDS = 64;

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

  set(options: FeedOptions): void {
    const { feeds, shard, keys } = this.#context;
    const { dbIndex, shared } = keys.dataset;
    const replaced = this.#find(options.stream);
    const key = Buffer.from(options.stream, 'latin1');
    this.#authorize(options);
    if (replaced !== undefined) this.#authorize(replaced);
    else if (shard.feeds.length >= MAX_FEEDS) throw new CommandError(`ERR a keyspace has at most ${MAX_FEEDS} feeds`);
    if (shard.serves(slotOf(key)) && (keys.find(key)?.type ?? 'stream') !== 'stream')
      throw new CommandError(WRONG_TYPE);
    const feed = { id: replaced?.id ?? `${shared.nowMs}-${shared.version}`, dbIndex, ...options };
    feeds.define(replaced ? shard.feeds.with(shard.feeds.indexOf(replaced), feed) : [...shard.feeds, feed]);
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
    const { permissions, keys, firstDb } = this.#context;
    if (permissions.caller === undefined) return;
    const granted = permissions.of(permissions.caller);
    const db = firstDb + keys.dataset.dbIndex;
    if (!granted.hasPrefix(db, prefix, READ))
      throw new CommandError("NOPERM No permissions to read all keys with the feed's prefix");
    if (!granted.hasKey(db, Buffer.from(stream, 'latin1'), READ_WRITE))
      throw new CommandError('NOPERM No permissions to access a key');
  }
}
