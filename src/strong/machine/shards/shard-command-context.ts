import type { CommandKeys } from '../../../commands/execution/command-keys.ts';
import type { Steps } from '../../../lib/steps.ts';
import type { FeedAdmin } from '../change-feeds/feed-admin.ts';
import type { ReplicaFeeds } from '../change-feeds/replica-feeds.ts';
import type { Replica } from '../replica.ts';
import type { ReplicaSearch } from '../search/replica-search.ts';
import type { SideEffects } from '../side-effects.ts';
import type { ShardState } from './shard-state.ts';

/** What the internal commands of sharding run on. */
export interface ShardCommandContext {
  /** The selected database, and the reply. */
  readonly keys: CommandKeys;
  readonly replica: Replica;
  readonly effects: SideEffects;
  readonly shard: ShardState;
  readonly search: ReplicaSearch;
  readonly feeds: ReplicaFeeds;
  readonly feedAdmin: FeedAdmin;
  /** Yields if the time slice is used up. */
  pause(): Steps<void>;
}
