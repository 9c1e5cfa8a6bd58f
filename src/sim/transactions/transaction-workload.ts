import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { randomBelow, randomChance, randomElement, randomFraction } from '../../lib/random.ts';
import type { SeededRandom } from '../../lib/seeded-random.ts';
import { isTypeError } from '../checkers/availability.ts';
import { type ClientOperation, type Command, checkLinearizability } from '../checkers/linearizability.ts';
import { codeOf } from '../checkers/linearizability-history.ts';
import { formatOperation } from '../checkers/linearizability-report.ts';
import { type SimKey, toSimKey } from '../checkers/stored-key.ts';
import { leaderlessOf, storedKeyspace } from '../checkers/stored-keyspace.ts';
import { isLocal, SIMULATED_KEYSPACES } from '../options.ts';
import { QuorumScopes } from '../regions/quorum-scopes.ts';
import { memberRegions } from '../regions/region-cut.ts';
import { connect, disconnect } from '../simulated-client.ts';
import { toArgs, toReply } from '../strong/client-replies.ts';
import type { RandomRequest } from '../strong/random-requests.ts';
import type { Behaviour, Checker, Connection, Findings, ReportedWorkload, Request } from '../workloads/workload.ts';
import { regionAt } from '../world/regions.ts';
import { indexOf, type SimProcess } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { Increments } from './increments.ts';
import { keysOfSlot, readsOf, SlotWrites } from './slot-writes.ts';

/** The keys of `SlotWrites`, by slot. So few that clients contend, and enough that a stopping node is first for some. */
const SLOTS = Array.from({ length: 3 }, (_, slot) => keysOfSlot(slot));
/** All clients send within `JITTER_MS` after each beat, so that their requests overlap. */
const BEAT_MS = 25;
const JITTER_MS = 3;
const TIMEOUT_MS = 3_000;
/** The share of `Increments` among the requests, with faults and between them. */
const INCREMENTS = 0.6;
const INCREMENTS_BETWEEN_FAULTS = 0.1;
/**
 * The errors that may come between faults, a few times per phase. A node that has left serves no client, and a session
 * learns of a loss only when it next uses the slot.
 */
const EXCUSED = /^(UNAVAILABLE this node (has left|is joining or leaving)|STALE .* may have been lost)/;
const MAX_EXCUSED = 10;

interface Keyspace {
  readonly policy: KeyspacePolicy;
  readonly increments: Increments;
  /** The operations of `SlotWrites` in the current phase between faults. */
  history: ClientOperation[];
}

/**
 * Commands, transactions and scripts in leaderless and mirror keyspaces.
 *
 * - After any faults, each increment counts once: see `Increments`.
 * - Between faults no request fails, except as in `EXCUSED`. And with `coordinator: first` the writes of each slot are linearizable. Such a
 *   phase begins once the replicas have converged, and includes `Maintenance`. Its keys have been through the faults, and
 *   are deleted first. With several regions, only the clients of one write them.
 */
export class TransactionWorkload implements ReportedWorkload, Checker {
  readonly checker: Checker = this;
  readonly #world: VirtualWorld;
  readonly #keyspaces: readonly Keyspace[];
  /** Undefined in a single region. */
  readonly #scopes: QuorumScopes | undefined;
  readonly #acknowledged = new Map<number, number>();
  /** Between faults, the region whose clients send `SlotWrites`; otherwise undefined. */
  #home: string | undefined;
  #linearized = 0;
  #excused = 0;

  constructor(world: VirtualWorld) {
    this.#world = world;
    this.#scopes = world.regions && new QuorumScopes(world);
    this.#keyspaces = world.keyspaces.map(db => ({
      policy: SIMULATED_KEYSPACES.find(policy => policy.db === db)!,
      increments: new Increments(world, db),
      history: [],
    }));
  }

  /** `COTERIE CONVERGED` covers the fields of `SlotWrites`. */
  get keys(): readonly SimKey[] {
    return this.#keyspaces.flatMap(({ policy, increments }) => [
      ...SLOTS.flat().map(name => toSimKey(policy.db, name)),
      ...increments.records,
    ]);
  }

  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const { time, machines, regions } = this.#world;
    const keyspace = this.#keyspaces[index % this.#keyspaces.length]!;
    const writes = new SlotWrites(random, `c${index}.`);
    const next = (connection: Connection): readonly Request[] => {
      const machine = indexOf(connection.node);
      const isCalm = this.#home !== undefined;
      if (isStarting(machines.at(machine), keyspace.policy.db)) return [];
      const isAway = isCalm && regionAt(regions, machine) !== this.#home;
      if (isAway || randomChance(random, isCalm ? INCREMENTS_BETWEEN_FAULTS : INCREMENTS))
        return [this.#begin(keyspace, connection, ...keyspace.increments.next(random, `c${index}@${connection.node}`))];
      return writes
        .next(SLOTS[randomBelow(random, SLOTS.length)]!)
        .map(each => this.#begin(keyspace, connection, each));
    };
    const pauseMs = (): number => BEAT_MS - (time.nowMs % BEAT_MS) + JITTER_MS * randomFraction(random);
    return { db: keyspace.policy.db, pace: { waitsForReplies: true, pauseMs, timeoutMs: () => TIMEOUT_MS }, next };
  }

  findings(): Findings {
    const found = this.#keyspaces.reduce((sum, { increments }) => sum + increments.found, 0);
    return {
      acknowledged: this.#acknowledged,
      answersChecked: this.#linearized,
      writesFoundAgain: found,
      writesSeenInStores: found,
      collected: 0,
    };
  }

  /** Deletes the keys of `SlotWrites`, so that the history starts from a known state. */
  beginBetweenFaults(): void {
    const { machines, random } = this.#world;
    const deletions = SLOTS.flat().map(key => ['DEL', key]);
    this.#excused = 0;
    this.#home = randomElement(random, memberRegions(this.#world))!;
    for (const keyspace of this.#keyspaces) {
      this.#send(keyspace, randomElement(random, machines.running())!, deletions);
      keyspace.history = [];
    }
  }

  /** Without a quorum, an acknowledged increment is lost with the last owner that has it. */
  processEnded(process: SimProcess, diskLost: boolean): void {
    const { machines } = this.#world;
    const { node, index } = process;
    const hasLostLocalQuorum = this.#scopes?.processEnded(process) === true;
    const isRemoved = node.member.ringChanges?.droppedBecause !== undefined;
    if (node.member.hasLeft && !isRemoved) return;
    const isDiskGone = diskLost || isRemoved || !machines.intendedMembers().includes(index);
    const survivors = machines.running().filter(other => !other.node.member.hasLeft);
    for (const { policy, increments } of this.#keyspaces) {
      if (policy.policy === 'quorum' && !policy.sloppy && !(hasLostLocalQuorum && isLocal(policy.db))) continue;
      if (policy.durability !== 'sync') increments.lost(process, survivors);
      // The survivors may have an increment only in memory.
      else if (isDiskGone) increments.lost(process, []);
    }
  }

  checkConverged(): void {
    for (const keyspace of this.#keyspaces) {
      keyspace.increments.check();
      const { coordinator, sloppy } = keyspace.policy;
      // In a sloppy keyspace, `MSET` and `DEL` run key by key while an owner is down.
      if (this.#home !== undefined && coordinator === 'first' && !sloppy) this.#checkHistory(keyspace);
    }
    this.#home = undefined;
  }

  /** The history ends with the converged state, as each node reads it. An operation that got `STALE` has not run. */
  #checkHistory(keyspace: Keyspace): void {
    const { machines, report } = this.#world;
    for (const process of machines.running()) this.#send(keyspace, process, SLOTS.flat().flatMap(readsOf));
    const history = keyspace.history.filter(({ reply }) => reply === undefined || codeOf(reply) !== 'STALE');
    const { verdict, explanation } = checkLinearizability(history);
    if (verdict === 'linearizable') this.#linearized += history.length;
    else report({ kind: 'not-linearizable', what: `db ${keyspace.policy.db} is ${verdict}.\n${explanation}` });
  }

  /** Pipelines commands, and advances time until all have ended. */
  #send(keyspace: Keyspace, process: SimProcess, commands: readonly Command[]): void {
    const requests = commands.map((command, i) =>
      this.#begin(keyspace, { name: `checker.${i}`, node: process.name }, { command, queued: [] }),
    );
    const link = connect(process);
    for (const args of [toArgs(['SELECT', String(keyspace.policy.db)]), ...requests.flatMap(each => each.commands)])
      process.enter(() => link.connection!.request(args));
    this.#world.passUntil(() => link.replies.length > requests.length, TIMEOUT_MS * requests.length);
    for (const [i, request] of requests.entries()) {
      const reply = link.replies[i + 1];
      request.ended(reply === undefined ? 'lost' : reply instanceof Error ? 'refused' : 'ok', reply);
    }
    disconnect(link);
  }

  /** @param acknowledge only for a request of `Increments`. */
  #begin(
    { policy: { db }, history }: Keyspace,
    { name, node }: Pick<Connection, 'name' | 'node'>,
    request: RandomRequest,
    acknowledge?: () => void,
  ): Request {
    const { time, report } = this.#world;
    const { command, queued } = request;
    const sent = { ...request, connection: `${name}@${node}`, sentMs: time.nowMs };
    const operation: ClientOperation = { ...sent, repliedMs: undefined, reply: undefined };
    const isCalm = this.#home !== undefined;
    const mixesTypes = acknowledge === undefined;
    if (isCalm && mixesTypes) history.push(operation);
    return {
      mixesTypes,
      commands: (command[0] === 'EXEC' ? [['MULTI'], ...queued, command] : [command]).map(toArgs),
      ended: (outcome, reply) => {
        // If a transaction fails, each of its commands has the error.
        const failure = [reply].flat().find(each => each instanceof Error && !(mixesTypes && isTypeError(each)));
        if (outcome !== 'lost')
          Object.assign(operation, { repliedMs: time.nowMs, reply: toReply(failure ?? reply, request) });
        const isExcused = failure instanceof Error && EXCUSED.test(failure.message) && ++this.#excused <= MAX_EXCUSED;
        if (isCalm && !isExcused && (outcome === 'lost' || failure !== undefined))
          report({ kind: 'rejected', what: `in db ${db}, between faults: ${formatOperation(operation)}` });
        if (outcome !== 'ok' || failure !== undefined) return;
        acknowledge?.();
        this.#acknowledged.set(db, (this.#acknowledged.get(db) ?? 0) + 1);
      },
      describe: () => formatOperation(operation),
    };
  }
}

/** Whether the node still rejects every request. Clients wait for no more than that, not for `/readyz`. */
function isStarting(process: SimProcess | undefined, db: number): boolean {
  if (process === undefined) return false;
  const keyspace = storedKeyspace(process.node, db);
  if (keyspace === undefined || keyspace.isLoading || process.node.member.unavailableReason !== undefined) return true;
  return leaderlessOf(process.node)!.context.clock.cannotTimestampReason?.includes('not been compared') === true;
}
