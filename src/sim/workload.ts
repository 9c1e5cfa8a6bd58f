import type { SeededRandom } from '../lib/seeded-random.ts';
import type { Random } from '../ports/random.ts';
import type { Target } from './nemesis.ts';
import type { OperationOutcome } from './operation.ts';
import type { SimProcess } from './sim-process.ts';
import type { SimKey } from './stored-key.ts';
import type { TimedLine } from './virtual-world.ts';

/** What clients send, and what checks the answers and the final state. The faults and the run are the same for all. */
export interface Workload {
  /** The keys whose replicas must hold equal records after each round. */
  readonly keys: readonly SimKey[];
  /**
   * Only for a Raft group. Such a workload gets nothing but storms: it promises no availability, which the other
   * phases of a round measure.
   */
  readonly target?: Target;
  readonly checker: Checker;
  /** @param index the number of the client, from 0. */
  behaviourOf(index: number, random: SeededRandom): Behaviour;
}

/** Reports to `VirtualWorld.report` what must not be. The run calls it at these moments. */
export interface Checker {
  /** Four times a virtual second. */
  lookAround?(): void;
  /** @param diskLost whether durable data is lost as well. */
  processEnded?(process: SimProcess, diskLost: boolean): void;
  /** All running processes are about to end at the same time. */
  powerIsCut?(): void;
  /** The clients have stopped, and every request of the round has ended. */
  checkAnswers?(): void;
  /** After that: all nodes are up, and the replicas of `Workload.keys` are equal. */
  checkAgreed(): void;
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
   * Only for a client that hands its session on to its next connection. Notes that `COTERIE SESSION` is sent, with a
   * token or without. The returned function notes the reply.
   */
  readonly noteSession?: ((connection: string, token: readonly string[]) => (reply: unknown) => void) | undefined;
  /** The next requests. They are sent at once. */
  next(connection: Connection): readonly Request[];
}

/** How fast a client sends, and how long it waits. Times are virtual milliseconds. */
export interface Pace {
  /** Whether it sends nothing while a reply is missing. */
  readonly waitsForReplies: boolean;
  /** The time until its next turn. */
  pauseMs(random: Random): number;
  /** It closes a connection on which an answer takes longer. */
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
  /** One command, or several such as `MULTI` … `EXEC`. The reply to the last one is the answer. */
  readonly commands: readonly (readonly Buffer[])[];
  /** For an operation in steps, such as a scan: the command that follows this reply, or undefined after the last. */
  continuation?(reply: unknown): readonly Buffer[] | undefined;
  /** Called once. @param reply undefined if the outcome is `lost`. */
  ended(outcome: OperationOutcome, reply: unknown): void;
  /** The operation and what has come of it, as a line of text. */
  describe(): string;
}
