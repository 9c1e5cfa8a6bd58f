import type { Random } from '../../lib/ports/random.ts';
import type { SeededRandom } from '../../lib/seeded-random.ts';
import type { SimKey } from '../checkers/stored-key.ts';
import type { Target } from '../faults/nemesis.ts';
import type { SimProcess } from '../world/sim-process.ts';
import type { TimedLine } from '../world/virtual-world.ts';
import type { OperationOutcome } from './operation.ts';

/**
 * The clients' requests, and the checker of their replies and the final state. All workloads share the same run and
 * faults.
 */
export interface Workload {
  /** The keys whose replicas must hold equal records after each round. */
  readonly keys: readonly SimKey[];
  /**
   * Only for a Raft group. Such a workload runs only storms, because it does not promise the availability that the
   * other phases measure.
   */
  readonly target?: Target;
  readonly checker: Checker;
  /**
   * Only for a workload with promises that hold between faults. Each of its rounds ends with a phase of `Maintenance`,
   * from this call until `checkConverged`. The clients have stopped, and the replicas have converged.
   */
  beginBetweenFaults?(): void;
  /** Called when the last round has healed. It may run commands of its own. */
  checkAtEnd?(): void;
  /**
   * Only for a workload that checks background work. Each of its rounds ends with several crashes of one node, a rest
   * without clients and faults, this call, and another storm.
   */
  hasRested?(): void;
  /** @param index the number of the client, from 0. */
  behaviourOf(index: number, random: SeededRandom): Behaviour;
}

/** Reports violations to `VirtualWorld.report`. The run calls these hooks. */
export interface Checker {
  /** Called four times per virtual second. */
  inspect?(): void;
  /** @param diskLost whether durable data is lost as well. */
  processEnded?(process: SimProcess, diskLost: boolean): void;
  /** All running processes are about to be killed at once. */
  powerIsCut?(): void;
  /** The clients have stopped, and every request of the round has completed. */
  checkReplies?(): void;
  /** Called next, when all nodes are up and the replicas of `Workload.keys` have converged. */
  checkConverged(): void;
  /** The latest operations on a key, for the report of a violation. */
  linesOf?(db: number, key: string): readonly TimedLine[];
}

/** A workload of `simulate`, whose report says how much was checked. */
export interface ReportedWorkload extends Workload {
  findings(): Findings;
}

/** See `SimulationReport`. */
export interface Findings {
  /** The number of acknowledged writes, by keyspace. */
  readonly acknowledged: ReadonlyMap<number, number>;
  readonly answersChecked: number;
  readonly writesFoundAgain: number;
  readonly writesSeenInStores: number;
  readonly collected: number;
}

/** What one client does. */
export interface Behaviour {
  readonly db: number;
  readonly pace: Pace;
  /** The index of the only machine to connect to; by default any. */
  readonly machine?: number;
  /**
   * Only for a client that carries its session across connections. Records a `COTERIE SESSION` request, with or without
   * a token, and returns a function that records the reply.
   */
  readonly recordSession?: ((connection: string, token: readonly string[]) => (reply: unknown) => void) | undefined;
  /** The next requests, which are pipelined. */
  next(connection: Connection): readonly Request[];
}

/** How fast a client sends, and how long it waits. Times are virtual milliseconds. */
export interface Pace {
  /** Whether the client is closed-loop: it sends nothing while a request is in flight. */
  readonly waitsForReplies: boolean;
  /** The think time before the client's next requests. */
  pauseMs(random: Random): number;
  /** The client closes a connection on which a reply takes longer. */
  timeoutMs(random: Random): number;
}

/** A client's connection to one node. */
export interface Connection {
  /** Unique in the run. */
  readonly name: string;
  readonly node: string;
  close(): void;
}

/** One operation. A reply is a `Buffer`, a number, null, an `Error`, or an array of them. */
export interface Request {
  /** One command, or several such as `MULTI` … `EXEC`. The last reply is the result. */
  readonly commands: readonly (readonly Buffer[])[];
  /** Whether its keys are written as several types, so that an error about the type of a value is a correct reply. */
  readonly mixesTypes?: boolean;
  /** Whether it may take long even without a fault, because it concerns all keys or very many fields. */
  readonly isUnbounded?: boolean;
  /** For an operation in steps, such as a scan: the command that follows this reply, or undefined after the last. */
  continuation?(reply: unknown): readonly Buffer[] | undefined;
  /** Called once. @param reply undefined if the outcome is `lost`. */
  ended(outcome: OperationOutcome, reply: unknown): void;
  /** Formats the operation and its outcome as one line. */
  describe(): string;
}
