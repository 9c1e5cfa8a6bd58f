import { evictedKeysOf } from '../cache-limits.ts';
import { isLocal, SIMULATED_KEYSPACES } from '../options.ts';
import { LocalQuorumOrder } from '../regions/local-quorum-order.ts';
import type { QuorumScopes } from '../regions/quorum-scopes.ts';
import type { Report } from '../violation.ts';
import { History, type OperationObserver } from '../workloads/history.ts';
import { isRead, type Operation, valueIdOf, writesValues } from '../workloads/operation.ts';
import { isCounted } from '../workloads/string-requests.ts';
import type { Checker } from '../workloads/workload.ts';
import type { Machines } from '../world/machines.ts';
import type { SimProcess } from '../world/sim-process.ts';
import type { TimedLine } from '../world/virtual-world.ts';
import { agreedContent, checkPlacement } from './convergence.ts';
import { Deletions } from './deletions.ts';
import { Dots } from './dots.ts';
import { Flushes } from './flushes.ts';
import { LostWrites } from './lost-writes.ts';
import { QuorumOrder } from './quorum-order.ts';
import { SessionHistory } from './session-history.ts';
import {
  type Content,
  type HeldByReplicas,
  heldByReplicas,
  isSameHeld,
  isSameRecord,
  type SimKey,
} from './stored-key.ts';

/** The sums of the increments to one key. All increments are positive. */
interface Sums {
  sent: number;
  /** The lower bound of the converged value. */
  acknowledged: number;
}

/**
 * Checks that an increment-only counter lies between the sum of the acknowledged increments and the sum of all sent.
 *
 * **No false positives:** an unacknowledged increment counts at most once. With W = 1 a node may crash with
 * acknowledged increments that no other has, so after a crash only the last converged value must survive.
 */
class CounterSums implements OperationObserver {
  readonly #sums = new Map<string, Sums>();
  readonly #survivesLoss: (db: number) => boolean;
  readonly #report: Report;

  /** @param survivesLoss whether acknowledged writes of the keyspace survive the loss of one node. */
  constructor(survivesLoss: (db: number) => boolean, report: Report) {
    this.#survivesLoss = survivesLoss;
    this.#report = report;
  }

  began(operation: Operation): void {
    if (operation.command === 'incrby') this.#of(operation.keys[0]!).sent += operation.amount;
  }

  ended(operation: Operation): void {
    if (operation.command === 'incrby' && operation.outcome === 'ok')
      this.#of(operation.keys[0]!).acknowledged += operation.amount;
  }

  /** Call this when a node has crashed and lost its memory. */
  lost(keys: readonly SimKey[]): void {
    for (const key of keys) if (!this.#survivesLoss(key.db)) this.#of(key).acknowledged = 0;
  }

  /** Checks the converged value of a counter. */
  checkFinal(key: SimKey, content: Content | undefined): void {
    const sums = this.#of(key);
    const value = Number(content?.value ?? 0);
    const { db, name } = key;
    if (value < sums.acknowledged || value > sums.sent) {
      const what = `${name} in db ${db} is ${value}: ${sums.acknowledged} in increments were acknowledged, ${sums.sent} were sent`;
      this.#report({ kind: 'wrong-sum', what, key: { db, name } });
    }
    sums.acknowledged = value;
  }

  #of({ id }: SimKey): Sums {
    return this.#sums.getOrInsertComputed(id, () => ({ sent: 0, acknowledged: 0 }));
  }
}

/** Filters out increments, because one dot of a counter covers many values. */
function valuesOnly(observer: OperationObserver): OperationObserver {
  return {
    began: operation => operation.command !== 'incrby' && observer.began(operation),
    ended: operation => operation.command !== 'incrby' && observer.ended(operation),
  };
}

/** Runs all checkers of strings and counters. It observes every operation, and inspects the stores. */
export class StringChecker implements Checker, OperationObserver {
  readonly history: History;
  readonly order: QuorumOrder;
  readonly localOrder: LocalQuorumOrder;
  readonly lostWrites: LostWrites;
  readonly dots: Dots;
  readonly deletions: Deletions;
  readonly counterSums: CounterSums;
  readonly flushes: Flushes;
  readonly sessions: SessionHistory;
  /** The number of acknowledged writes, by keyspace. */
  readonly acknowledged = new Map<number, number>();
  readonly #machines: Machines;
  readonly #keys: readonly SimKey[];
  /** What the replicas held at the last inspection, by the id of the key. */
  readonly #seen = new Map<string, HeldByReplicas>();
  readonly #report: Report;
  /** The caches that have not evicted yet. */
  readonly #idleCaches: Set<number>;
  readonly #scopes: QuorumScopes | undefined;
  /** Whether the process that ended last may have been the only one with a write acknowledged at `local-quorum`. */
  #hasLostLocalQuorum = false;

  /** @param scopes undefined in a single region. */
  constructor(
    machines: Machines,
    dbs: readonly number[],
    keys: readonly SimKey[],
    report: Report,
    evicts = false,
    scopes?: QuorumScopes,
  ) {
    this.#scopes = scopes;
    this.#idleCaches = new Set(evicts ? dbs : []);
    this.sessions = new SessionHistory(evicts, scopes !== undefined);
    this.#report = report;
    this.#machines = machines;
    this.#keys = keys;
    const quorums = SIMULATED_KEYSPACES.filter(({ policy, sloppy }) => policy === 'quorum' && !sloppy).map(
      ({ db }) => db,
    );
    const local = scopes === undefined ? [] : quorums.filter(isLocal);
    const strict = quorums.filter(db => !local.includes(db));
    const repairing = SIMULATED_KEYSPACES.filter(
      ({ db, readRepair }) => readRepair === 'blocking' && !local.includes(db),
    ).map(({ db }) => db);
    this.order = new QuorumOrder(new Set(strict), new Set(repairing), report, evicts);
    this.localOrder = new LocalQuorumOrder(new Set(local), node => scopes!.at(node), report, evicts);
    const others = dbs.filter(db => !strict.includes(db));
    const isSync = new Set(SIMULATED_KEYSPACES.filter(each => each.durability === 'sync').map(({ db }) => db));
    const promises = new Map(others.map(db => [db, isSync.has(db) ? 'durable' : 'in memory'] as const));
    this.lostWrites = new LostWrites(promises, () => machines.running(), report, evicts);
    this.dots = new Dots(report);
    if (evicts) this.dots.flushed();
    this.deletions = new Deletions(report);
    this.flushes = new Flushes(() => machines.running(), report);
    this.counterSums = new CounterSums(
      db => strict.includes(db) || (local.includes(db) && !this.#hasLostLocalQuorum),
      report,
    );
    const ofValues = [this.order, this.localOrder, this.lostWrites, this.flushes, this.sessions].map(valuesOnly);
    this.history = new History([...ofValues, this.counterSums, this]);
  }

  /**
   * A process has exited. One that left the cluster had handed off its data, unless it was removed while unreachable.
   *
   * @param diskLost whether durable data is lost as well.
   */
  processEnded(process: SimProcess, diskLost: boolean): void {
    const { node, index } = process;
    this.#hasLostLocalQuorum = this.#scopes?.processEnded(process) === true;
    const isRemoved = node.member.ringChanges?.droppedBecause !== undefined;
    this.flushes.lost();
    if (node.member.hasLeft && !isRemoved) return;
    this.lostWrites.lost(diskLost || isRemoved || !this.#machines.intendedMembers().includes(index));
    this.counterSums.lost(this.#keys.filter(isCounted));
  }

  /** All processes are killed at once. Only data on disk survives. */
  powerIsCut(): void {
    this.deletions.forgetHeld();
    this.#seen.clear();
  }

  began({ command }: Operation): void {
    if (command === 'flushdb') this.dots.flushed();
  }

  ended(operation: Operation): void {
    const { outcome, db, keys, found } = operation;
    if (outcome === 'ok' && writesValues(operation) && operation.applied) {
      this.acknowledged.set(db, (this.acknowledged.get(db) ?? 0) + 1);
    }
    const mayChange = !isRead(operation);
    for (const [i, key] of keys.entries()) {
      // A read is new information if it finds a value where there was none.
      if (mayChange || (found[i] !== undefined && !this.#hadValue(key))) this.#inspect(key);
    }
  }

  /** Whether a replica held a value of the key at the last inspection. */
  #hadValue({ id }: SimKey): boolean {
    return this.#seen.get(id)?.held.some(({ hasValue }) => hasValue) === true;
  }

  inspect(): void {
    for (const key of this.#keys) this.#inspect(key);
    for (const db of this.#idleCaches) if (evictedKeysOf(this.#machines, db) > 0) this.#idleCaches.delete(db);
  }

  linesOf(db: number, key: string): readonly TimedLine[] {
    return this.history.linesOf(db, key);
  }

  checkReplies(): void {
    this.sessions.check(this.#report);
  }

  /** Checks the converged state of all keys, as if it were read. */
  checkConverged(): void {
    const processes = this.#machines.running();
    checkPlacement(processes, this.#keys, this.#report);
    this.inspect();
    for (const db of this.#idleCaches) this.#report({ kind: 'idle', what: `nothing was evicted in keyspace ${db}` });
    const wallMs = this.#machines.fastestWallMs();
    for (const key of this.#keys) {
      const agreed = agreedContent(processes, key, wallMs);
      if (isCounted(key)) {
        this.counterSums.checkFinal(key, agreed);
        continue;
      }
      const value = agreed?.value && valueIdOf(agreed.value);
      this.order.checkFinal(key, value);
      this.localOrder.checkFinal(key, value);
      this.flushes.checkFinal(key, value);
      this.lostWrites.checkFinal(key, agreed);
    }
  }

  #inspect(key: SimKey): void {
    const now = heldByReplicas(this.#machines.running(), key);
    if (isCounted(key)) return;
    const before = this.#seen.get(key.id);
    if (before !== undefined && isSameHeld(before, now)) return;
    this.#seen.set(key.id, now);
    for (const each of now.held) {
      if (!before?.held.some(other => isSameRecord(each, other))) this.dots.inspect(key, each.process);
    }
    this.deletions.inspect(key, now.held, now.replicas, now.newestElsewhere, now.flushedUpTo);
  }
}
