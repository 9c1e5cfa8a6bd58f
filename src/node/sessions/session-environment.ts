import { TABLE } from '../../commands/execution/command-lookup.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { BlockPool } from '../../protocol/resp/block-pool.ts';
import type { NodeOptions } from '../node-options.ts';
import type { NodeStatus } from '../node-status.ts';
import type { ClusterUsers } from '../users/cluster-users.ts';
import type { Clients } from './clients.ts';
import { SharedBudget } from './operation-window.ts';
import type { SessionEnvironment } from './session.ts';

/** At most 16 MiB of reply blocks. Every connection with a reply in the current event-loop iteration needs one. */
const OUTPUT_BLOCKS = 256;

/** At most 8 MiB of blocks for replies that wait for earlier ones. */
const SIDE_BLOCKS = 1024;
const SIDE_BLOCK_BYTES = 8192;

interface SessionHost extends Pick<NodeStatus, 'cluster'>, Pick<SessionEnvironment, 'server' | 'pubsub' | 'runner'> {
  readonly clients: Clients;
  readonly users: ClusterUsers;
}

/** Creates the state that all sessions of a node share. */
export function makeEnvironment(node: SessionHost, clock: Clock, options: NodeOptions): SessionEnvironment {
  return {
    ...node.clients,
    clock,
    table: TABLE,
    server: node.server,
    keyspaces: {
      firstOf: db => keyspaceWith(options.keyspaces, db)?.db,
      get: db => node.cluster?.databaseOf(db),
      get epoch() {
        return node.cluster?.topology.epoch ?? 0;
      },
      get tokens() {
        return node.cluster?.tokens;
      },
    },
    pubsub: node.pubsub,
    runner: node.runner,
    budget: new SharedBudget(),
    pool: new BlockPool(OUTPUT_BLOCKS),
    sidePool: new BlockPool(SIDE_BLOCKS, SIDE_BLOCK_BYTES),
    initial: { db: options.defaultKeyspace, user: node.users.default },
    maxPendingReplies: options.maxPendingReplies,
    maxReplyBytes: options.maxReplyBytes,
    tickedMs: clock.monotonicMs(),
  };
}
