import type { Stamp } from '../../../clock/hybrid-clock.ts';
import type { SeenCodec } from '../../../wire/seen-codec.ts';
import type { SecondCopies } from '../coordinator/second-copies.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';

/** What the memories of sessions share. */
export interface SessionContext {
  readonly replication: ReplicationContext;
  readonly seen: SeenCodec;
  readonly copies: SecondCopies;
  /**
   * Calls back when the other owners have everything that this node has up to the stamp, as far as they can be reached,
   * and after `session-timeout` at the latest.
   */
  agree(keyspace: Keyspace, upTo: Stamp, done: () => void): void;
}
