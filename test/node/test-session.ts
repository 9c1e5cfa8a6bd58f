import type { KeyOperation } from '../../src/commands/core/key-operation.ts';
import type { Keyspace } from '../../src/dynamo/keyspace/keyspace.ts';
import { LeaderlessDatabase } from '../../src/dynamo/leaderless-database.ts';
import type { Database } from '../../src/engine/database.ts';
import type { ClientSocket } from '../../src/node/connection/client-connection.ts';
import { makeEnvironment } from '../../src/node/sessions/clients.ts';
import { Session } from '../../src/node/sessions/session.ts';
import type { SessionEnvironment } from '../../src/node/sessions/session-environment.ts';
import { leaderlessOf } from '../../src/sim/checkers/stored-keyspace.ts';
import { DetachedValue } from '../../src/storage/operations/detached-value.ts';
import type { Outcome, OutcomeSink } from '../../src/storage/operations/outcome.ts';
import { NEVER } from '../../src/storage/records/record.ts';
import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { nodeOptions } from '../support/node-options.ts';
import { executeAlone } from './execute-alone.ts';
import { argumentsOf, type Nodes, three } from './test-nodes.ts';

/** An operation that a command has started. The test decides its outcome. */
export interface Begun {
  readonly db: number;
  readonly operation: KeyOperation;
  complete(outcome: Outcome): void;
}

/** A session on one of three nodes, whose operations on keys are decided by the test, one by one. */
export class TestSession {
  readonly nodes: Nodes;
  readonly session: Session;
  readonly environment: SessionEnvironment;
  readonly begun: Begun[] = [];
  progress = 0;
  /** Called whenever there is progress. */
  onProgress = (): void => {};
  /** Whether a `SET` with W=1 is stored at once. */
  setsHere = false;
  readonly socket: ClientSocket = {
    id: 1,
    address: 'client:1',
    localAddress: 'node:2',
    queuedBytes: 77,
    unreadBytes: 0,
  };

  constructor(changes: Partial<SessionEnvironment> = {}, nodes = three()) {
    const node = nodes.node('n1');
    const clock = { wallMs: node.server.wallMs, monotonicMs: node.server.monotonicMs };
    const options = nodeOptions('n1', { keyspaces: [EVENTUAL, QUORUM] });
    this.nodes = nodes;
    this.environment = { ...makeEnvironment(node, clock, options), ...changes };
    this.session = new Session(this.environment, this.socket, () => {
      this.progress++;
      this.onProgress();
    });
    node.clients.add(this.session);
    this.interceptOperations();
  }

  /** Call this again if the cluster is bootstrapped later. */
  interceptOperations(): void {
    for (const database of this.nodes.node('n1').cluster?.databases.values() ?? []) {
      if (!(database instanceof LeaderlessDatabase)) continue;
      database.run = (operation, sink) => this.run(database, operation, sink);
      database.tryReadTentatively = () => false;
      database.trySetLocally = (_slot, _key, _value, need) => this.setsHere && need === 1;
    }
  }

  keyspace(db: number): Keyspace {
    return leaderlessOf(this.nodes.node('n1'))!.keyspaces.get(db)!;
  }

  run({ policy: { db } }: Database, operation: KeyOperation, sink: OutcomeSink): void {
    this.begun.push({ db, operation, complete: outcome => sink.complete(outcome) });
  }

  /** Runs a command that is given as text. @returns whether it could run. */
  execute(line: string): boolean {
    return executeAlone(this.session, argumentsOf(line));
  }

  /** The replies that can be sent. */
  output(): string {
    return Buffer.concat(this.session.output.takeSegments()).toString('latin1');
  }
}

/** The outcome of a read that has found this value. */
export function value(text: string): Outcome {
  return { status: 'read', found: new DetachedValue(text.length, NEVER, Buffer.from(text)) };
}
