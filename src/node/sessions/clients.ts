import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { CommandFailures } from '../../commands/dispatch/command-failures.ts';
import { TABLE } from '../../commands/execution/command-lookup.ts';
import type { Connection } from '../../commands/ports/connection.ts';
import { LatencySpikes } from '../../commands/ports/latency-spikes.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { BlockPool } from '../../protocol/resp/block-pool.ts';
import { ClientCounters } from '../connection/client-counters.ts';
import { CommandLatencies } from '../connection/command-latencies.ts';
import { ReplyMemory } from '../connection/reply-memory.ts';
import { RequestMemory } from '../connection/request-memory.ts';
import { KeyTracking, type TrackingPorts } from '../feeds/key-tracking.ts';
import { Monitors } from '../feeds/monitors.ts';
import type { NodeStatus } from '../member/node-status.ts';
import type { NodeOptions } from '../options/node-options.ts';
import type { ClusterUsers } from '../users/cluster-users.ts';
import { AccessTimes } from './access-times.ts';
import { ClientPause } from './client-pause.ts';
import { ClientRates } from './client-rates.ts';
import { type CpuSeconds, HotKeys } from './hot-keys.ts';
import type { Session } from './session.ts';
import type { SessionEnvironment } from './session-environment.ts';
import { SharedBudget } from './shared-budget.ts';
import { SlowLog } from './slow-log.ts';

/** The clients of this node: their sessions, statistics, `CLIENT PAUSE`, `MONITOR` and client-side caching. */
export class Clients {
  readonly counters = new ClientCounters();
  readonly rates = new ClientRates(this.counters);
  readonly pause = new ClientPause();
  readonly slowLog = new SlowLog();
  readonly latencies = new CommandLatencies();
  readonly spikes = new LatencySpikes();
  /** `busy-reply-threshold`, with Redis's default. */
  readonly longScripts = { busyAfterMs: 5_000, refusesCommands: false };
  readonly accessTimes: AccessTimes;
  readonly workingMemory: WorkingMemory;
  readonly requestMemory: RequestMemory;
  readonly replyMemory: ReplyMemory;
  readonly budget = new SharedBudget();
  readonly hotKeys: HotKeys;
  readonly failures: CommandFailures;
  readonly monitors: Monitors;
  readonly tracking: KeyTracking;
  readonly #sessions = new Map<number, Session>();
  /** Sessions whose client disconnected during `EXEC`. */
  readonly #finishing = new WeakMap<Connection, Session>();

  constructor(ports: TrackingPorts, log: Log, cpuSeconds: CpuSeconds, maxInFlightBytes?: number) {
    this.workingMemory = ports.workingMemory;
    this.requestMemory = new RequestMemory(ports.workingMemory, maxInFlightBytes);
    this.replyMemory = new ReplyMemory(ports.workingMemory);
    this.hotKeys = new HotKeys(ports.clock, cpuSeconds);
    this.accessTimes = new AccessTimes(ports.clock.monotonicMs());
    this.failures = new CommandFailures(TABLE, log, ports.clock);
    this.monitors = new Monitors(ports, this.#sessions);
    this.tracking = new KeyTracking(ports, this.#sessions);
  }

  /** By client id. */
  get sessions(): ReadonlyMap<number, Session> {
    return this.#sessions;
  }

  /** The session in which the connection's commands run; undefined after a disconnect, unless that was during `EXEC`. */
  sessionOf(connection: Connection): Session | undefined {
    return this.#sessions.get(connection.id) ?? this.#finishing.get(connection);
  }

  add(session: Session): void {
    this.counters.totalConnectionsReceived++;
    this.#sessions.set(session.connection.id, session);
  }

  close(id: number): void {
    const session = this.#sessions.get(id);
    session?.close();
    this.#sessions.delete(id);
    if (session?.context.isInExec) this.#finishing.set(session.connection, session);
  }

  /** Called when a script of one of the clients calls a command. */
  calledByScript(db: number, command: RegisteredCommand, args: readonly Buffer[]): void {
    this.accessTimes.record(command, args);
    if (this.monitors.isOn) this.monitors.show(db, 'lua', command, args);
  }

  /** Ends `CLIENT PAUSE`. */
  resume(): void {
    this.pause.end();
    for (const session of this.#sessions.values()) session.wake();
  }

  tick(nowMs: number): void {
    this.requestMemory.tick(nowMs);
    this.replyMemory.tick(nowMs);
    this.budget.wakeNext();
    this.rates.tick(nowMs);
    this.latencies.tick();
    this.slowLog.copyArguments();
    this.hotKeys.tick(nowMs);
    this.accessTimes.tick(nowMs);
    if (this.pause.hasExpired(nowMs)) this.resume();
  }
}

/** At most 16 MiB of reply blocks. Every connection with a reply in the current event-loop iteration needs one. */
const OUTPUT_BLOCKS = 256;

/** At most 8 MiB of blocks for replies that wait for earlier ones. */
const SIDE_BLOCKS = 1024;

const SIDE_BLOCK_BYTES = 8192;

interface SessionHost
  extends Pick<NodeStatus, 'cluster'>,
    Pick<SessionEnvironment, 'server' | 'pubsub' | 'member' | 'keyspaceEvents'> {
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
    member: node.member,
    keyspaceEvents: node.keyspaceEvents,
    pool: new BlockPool(OUTPUT_BLOCKS),
    sidePool: new BlockPool(SIDE_BLOCKS, SIDE_BLOCK_BYTES),
    initial: { db: options.defaultKeyspace, user: node.users.default },
    maxPendingReplies: options.maxPendingReplies,
    maxReplyBytes: options.maxReplyBytes,
    tickedMs: clock.monotonicMs(),
  };
}
