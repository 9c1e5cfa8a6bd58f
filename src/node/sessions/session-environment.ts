import type { CommandFailures } from '../../commands/dispatch/command-failures.ts';
import type { CommandTable } from '../../commands/dispatch/command-table.ts';
import type { LatencySpikes } from '../../commands/ports/latency-spikes.ts';
import type { Server } from '../../commands/ports/server.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import type { BlockPool } from '../../protocol/resp/block-pool.ts';
import type { InitialState } from '../connection/client-connection.ts';
import type { ClientCounters } from '../connection/client-counters.ts';
import type { CommandLatencies } from '../connection/command-latencies.ts';
import type { KeyspaceDirectory } from '../connection/observed-versions.ts';
import type { ReplyMemory } from '../connection/reply-memory.ts';
import type { RequestMemory } from '../connection/request-memory.ts';
import type { KeyTracking } from '../feeds/key-tracking.ts';
import type { Monitors } from '../feeds/monitors.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import type { AccessTimes } from './access-times.ts';
import type { ClientPause } from './client-pause.ts';
import type { HotKeys } from './hot-keys.ts';
import type { WindowHost } from './operation-window.ts';
import type { SlowLog } from './slow-log.ts';

/** The node's working memory, and the parts that its clients' traffic holds. */
export interface ClientMemory {
  readonly workingMemory: WorkingMemory;
  readonly requestMemory: RequestMemory;
  readonly replyMemory: ReplyMemory;
}

/** What all sessions of a node share. */
export interface SessionEnvironment extends ClientMemory, WindowHost {
  readonly table: CommandTable;
  readonly counters: ClientCounters;
  readonly server: Server;
  readonly keyspaces: KeyspaceDirectory;
  readonly pubsub: PubSub;
  readonly pause: ClientPause;
  readonly accessTimes: AccessTimes;
  readonly slowLog: SlowLog;
  readonly hotKeys: HotKeys;
  readonly failures: CommandFailures;
  readonly latencies: CommandLatencies;
  readonly spikes: LatencySpikes;
  readonly monitors: Monitors;
  readonly tracking: KeyTracking;
  readonly pool: BlockPool;
  /** For replies that cannot be sent yet. */
  readonly sidePool: BlockPool;
  readonly initial: InitialState;
  readonly maxPendingReplies: number;
  /** The limit on the bytes of values in one reply. */
  readonly maxReplyBytes: number;
  /** The monotonic time of the node's last tick. */
  tickedMs: number;
}
