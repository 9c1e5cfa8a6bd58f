import { expect } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { Placement } from '../../src/cluster/replica-placement/placement.ts';
import { createCommandTable } from '../../src/commands/all-commands.ts';
import type { KeyOperation } from '../../src/commands/core/key-operation.ts';
import { CommandFailures } from '../../src/commands/dispatch/command-failures.ts';
import type { Keyspace } from '../../src/dynamo/keyspace/keyspace.ts';
import { LeaderlessDatabase } from '../../src/dynamo/leaderless-database.ts';
import type { LeaderlessEngine } from '../../src/dynamo/leaderless-engine.ts';
import type { Database } from '../../src/engine/database.ts';
import { KeyspaceEvents } from '../../src/engine-host/keyspace-events.ts';
import { runAllSteps } from '../../src/lib/steps.ts';
import { WorkingMemory } from '../../src/lib/working-memory.ts';
import type { ClientSocket } from '../../src/node/connection/client-connection.ts';
import { ClientCounters } from '../../src/node/connection/client-counters.ts';
import { CommandLatencies } from '../../src/node/connection/command-latencies.ts';
import { ReplyMemory } from '../../src/node/connection/reply-memory.ts';
import { RequestMemory } from '../../src/node/connection/request-memory.ts';
import { KeyTracking } from '../../src/node/feeds/key-tracking.ts';
import { Monitors } from '../../src/node/feeds/monitors.ts';
import { AccessTimes } from '../../src/node/sessions/access-times.ts';
import { ClientPause } from '../../src/node/sessions/client-pause.ts';
import { Session } from '../../src/node/sessions/session.ts';
import type { SessionEnvironment } from '../../src/node/sessions/session-environment.ts';
import { SharedBudget } from '../../src/node/sessions/shared-budget.ts';
import { SlowLog } from '../../src/node/sessions/slow-log.ts';
import { BlockPool } from '../../src/protocol/resp/block-pool.ts';
import type { Outcome, OutcomeSink } from '../../src/storage/operations/outcome.ts';
import { FakeServer } from '../commands/fake-server.ts';
import { bareKeyspace } from '../dynamo/keyspace/bare-keyspace.ts';
import { namesTo, TestRings } from '../dynamo/rings.ts';
import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { executeAlone } from './execute-alone.ts';
import { noHolding } from './pubsub/no-holding.ts';

const WALL_MS = 1_800_000_000_000;
const TABLE = createCommandTable();
const PLACEMENT = runAllSteps(Placement.make(new TestRings('n1').settled(namesTo(3)), 3));

/** An operation that a command has started. The test decides its outcome. */
export interface Begun {
  readonly db: number;
  readonly operation: KeyOperation;
  complete(outcome: Outcome): void;
}

/** A session whose operations on keys are decided by the test, one by one. */
export class TestSession {
  readonly session: Session;
  readonly environment: SessionEnvironment;
  readonly keyspaces = new Map<number, Keyspace>();
  readonly #databases = new Map<number, Database>();
  readonly begun: Begun[] = [];
  progress = 0;
  /** Called whenever there is progress. */
  onProgress = (): void => {};
  /** The monotonic clock's time. */
  nowMs = 5000;
  /** Whether a `SET` with W=1 is stored at once. */
  setsHere = false;
  readonly socket: ClientSocket = {
    id: 1,
    address: 'client:1',
    localAddress: 'node:2',
    queuedBytes: 77,
    unreadBytes: 0,
  };

  constructor(changes: Partial<SessionEnvironment> = {}, isBootstrapped = true) {
    if (isBootstrapped) this.found();
    const server = new FakeServer();
    const clock = { wallMs: () => WALL_MS, monotonicMs: () => this.nowMs };
    const alone = { clock, firstId: 1, timeoutMs: 500, peers: () => [], send: () => false, soon: () => {} };
    const { workingMemory = new WorkingMemory() } = changes;
    this.environment = {
      clock,
      failures: new CommandFailures(
        TABLE,
        { info() {}, warn() {}, error: (_, fields) => expect.fail(String(fields?.['stack'])) },
        clock,
      ),
      spikes: server.spikes,
      monitors: new Monitors(alone, new Map()),
      tracking: new KeyTracking(
        { ...alone, workingMemory, cluster: () => undefined, held: noHolding(), originOf: () => undefined },
        new Map(),
      ),
      table: TABLE,
      budget: new SharedBudget(),
      server,
      pubsub: server.channels,
      pause: new ClientPause(),
      accessTimes: new AccessTimes(0),
      hotKeys: server.hotKeys,
      slowLog: new SlowLog(),
      latencies: new CommandLatencies(),
      keyspaces: {
        firstOf: db => (db === 0 || db === 1 ? db : undefined),
        get: db => this.#databases.get(db),
        tokens: undefined,
        epoch: 0,
      },
      member: { unavailableReason: undefined },
      keyspaceEvents: new KeyspaceEvents(() => {}),
      pool: new BlockPool(),
      sidePool: new BlockPool(),
      counters: new ClientCounters(),
      initial: { db: 0, user: server.users.default },
      maxPendingReplies: 100,
      workingMemory,
      requestMemory: new RequestMemory(workingMemory),
      replyMemory: new ReplyMemory(workingMemory),
      maxReplyBytes: 512 << 20,
      tickedMs: 0,
      ...changes,
    };
    this.session = new Session(this.environment, this.socket, () => {
      this.progress++;
      this.onProgress();
    });
  }

  found(): void {
    const clock = { wallMs: () => WALL_MS };
    for (const policy of [EVENTUAL, QUORUM]) {
      const keyspace = bareKeyspace(policy, PLACEMENT);
      this.keyspaces.set(policy.db, keyspace);
      // The tests run only the fast path, which needs nothing else of the engine.
      const context = { clock, actors: new Actors() };
      const engine = { context } as unknown as LeaderlessEngine;
      const database = new LeaderlessDatabase(keyspace, engine);
      database.run = (operation, sink) => this.run(database, operation, sink);
      database.tryReadTentatively = () => false;
      database.trySetLocally = (_slot, _key, _value, need) => this.setsHere && need === 1;
      this.#databases.set(policy.db, database);
    }
  }

  run({ policy: { db } }: Database, operation: KeyOperation, sink: OutcomeSink): void {
    this.begun.push({ db, operation, complete: outcome => sink.complete(outcome) });
  }

  /** Runs a command that is given as text. @returns whether it could run. */
  execute(line: string): boolean {
    return executeAlone(
      this.session,
      line.split(' ').map(word => Buffer.from(word)),
    );
  }

  /** The replies that can be sent. */
  output(): string {
    return Buffer.concat(this.session.output.takeSegments()).toString('latin1');
  }
}
