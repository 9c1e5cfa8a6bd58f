import { maxRoundTripMs } from '../../../cluster/peers/peer.ts';
import type { EngineHost } from '../../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../../engine-host/policy.ts';
import { CHECKPOINT_KEY } from '../../../protocol/redis/key-limits.ts';
import { NEWEST_VERSION } from '../../../protocol/redis/log-version.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { integerIn, stringsIn } from '../../../protocol/resp/encoded-reply.ts';
import { BOOTSTRAP_INDEX } from '../../../raft/snapshot.ts';
import { NO_RECORD } from '../../../storage/record-store.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import type { BatchOutcome } from '../../machine/requests/batch.ts';
import {
  type Argument,
  EXPORT_SLOTS,
  formatRanges,
  HAS_BACKLOG,
  IMPORT_SLOTS,
  MEASURE_SLOTS,
  PREPARE_IMPORT,
  WANT_SHARDS,
} from '../../machine/shards/shard-commands.ts';
import {
  assertSuccessor,
  FIRST_MAP,
  isSharded,
  nextShardId,
  nextVersion,
  predates,
  ROOT_SHARD,
  runsAfter,
  runsOf,
  type ShardEntry,
  type ShardId,
  type ShardMap,
  type Transfer,
} from '../../machine/shards/shard-map.ts';
import { isNotServed } from '../../machine/shards/shard-state.ts';
import type { Group } from '../../member/group.ts';
import type { KeyspaceMemory } from '../../shard/evictor.ts';
import { adoptionOf } from '../../shard/map-adoption.ts';
import type { Shard } from '../../shard/shard.ts';
import { Balancer } from './balancer.ts';
import { NodeCapacity } from './node-capacity.ts';
import { copyScripts } from './script-sharing.ts';
import type { ShardSet } from './shard-set.ts';
import { call, resultOf, runTask, type Task, TaskError } from './shard-tasks.ts';
import { possibleMoves } from './slot-plan.ts';

/** After a failure, clients have the slots for this long before the next attempt. */
const RETRY_MS = 500;
/** How often a long transfer tells the nodes that their waiting requests should not time out. */
const PROGRESS_INTERVAL_MS = 250;
/** Further shards are created once these have their slots. Dozens at once would stall the node that bootstraps them. */
const MAX_NEW_SHARDS = 8;

/** The longest wait for the disk before a chunk. Clients that keep it busy must not starve the transfer. */
const MAX_DISK_WAIT_MS = 300;

const NO_CURSOR = Buffer.alloc(0);

/**
 * On the leader of the root shard: changes the map, one step at a time, until the keyspace has the wanted shards. Each
 * step follows from the map alone, so the next leader simply continues. Slots move a few at a time:
 *
 *     1. The root shard commits a map with a `transfer`.
 *     2. The source adopts it, which freezes the slots: nothing reads, changes, expires or evicts their keys.
 *     3. The target adopts it, and commits the keys in chunks. Both take part only while they have exactly this map.
 *     4. The root shard commits the next map. It gives the slots to the target, or after any failure leaves them.
 *     5. Both adopt that. One serves the slots, and the other deletes their keys (`MapAdoption`).
 *
 * A slot never has two servers, because step 4 gives it away only after step 2, and no shard returns to an older map. A
 * map has one successor, so a deposed leader cannot complete a transfer that the next one has aborted.
 */
export class Resharder {
  readonly capacity: NodeCapacity;
  readonly #shards: ShardSet;
  readonly #policy: KeyspacePolicy;
  readonly #host: EngineHost;
  readonly #timeoutMs: number;
  readonly #balancer: Balancer;
  /** Why the last step has failed. */
  #problem: string | undefined;
  #hasIgnoredSetting = false;
  #isRunning = false;
  #retryMs = 0;
  #announceMs = 0;
  /** Resumes the running step. */
  #atNextTick: (() => void) | undefined;

  constructor(shards: ShardSet, memory: KeyspaceMemory, policy: KeyspacePolicy, host: EngineHost, timeoutMs: number) {
    this.#shards = shards;
    this.#policy = policy;
    this.#host = host;
    this.#timeoutMs = timeoutMs;
    this.capacity = new NodeCapacity(shards, memory, policy);
    this.#balancer = new Balancer(shards, policy, host);
  }

  /** Why the keyspace cannot be resharded now. */
  get obstacle(): string | undefined {
    const { group } = this.#shards.root;
    if (!isSharded(this.#shards.map) && group.machine.databases.filled.some(hasCheckpoint))
      return 'import --follow needs one shard: cut over first, or use import --finish';
    return undefined;
  }

  tick(): void {
    const resume = this.#atNextTick;
    this.#atNextTick = undefined;
    resume?.();
    this.#advance();
    this.#announceStatus();
  }

  /** A transfer advances until one of its requests times out, even if it waits for a long script or a large value. */
  #announceStatus(): void {
    const { map, root, problem: announced } = this.#shards;
    if (!root.view.servesAsLeader || this.#host.clock.monotonicMs() < this.#announceMs) return;
    const problem = this.#problem ?? (isSharded(map) ? this.#balancer.problem : undefined);
    if (map.transfer === null && problem === undefined && announced === undefined) return;
    this.#announceMs = this.#host.clock.monotonicMs() + PROGRESS_INTERVAL_MS;
    if (problem !== undefined && problem !== announced)
      this.#host.log.warn(this.#problem === undefined ? 'a shard is short of voters' : 'resharding is delayed', {
        db: this.#policy.db,
        problem,
      });
    this.#shards.announce({ isAdvancing: map.transfer !== null, problem });
  }

  #advance(): void {
    if (this.#isRunning || !this.#shards.root.view.servesAsLeader) return;
    const step = this.#nextStep(this.#shards.map);
    if (step === undefined) {
      if (this.#host.clock.monotonicMs() >= this.#retryMs) this.#problem = undefined;
      return;
    }
    this.#isRunning = true;
    runTask(step, problem => {
      this.#isRunning = false;
      if (problem === undefined) return this.#host.later(() => this.#advance());
      this.#problem = problem;
      this.#retryMs = this.#host.clock.monotonicMs() + RETRY_MS;
    });
  }

  #nextStep(map: ShardMap): Task<void> | undefined {
    const { group } = this.#shards.root;
    if (predates(map, group.lifeCycle.generation) && (map !== FIRST_MAP || this.#shards.hasSeenObsoleteMap))
      return this.#supersede(map);
    if (map.transfer !== null) return this.#abort(map);
    if (this.#host.clock.monotonicMs() < this.#retryMs) return undefined;
    const committed = group.machine.shard.wanted.get();
    const { shards: configured = 1 } = this.#policy;
    if (committed === undefined && map === FIRST_MAP && configured > 1) return this.#applySetting(configured);
    const wanted = committed ?? map.wanted;
    // The commands of an append-only file cross slots.
    if ((wanted === 1 && !isSharded(map) && map.wanted === 1) || this.#host.initialLoad?.allowsShards === false)
      return undefined;
    if (wanted !== map.wanted) return this.#resize(map, wanted);
    const shards = this.#balancer.rebalance(map);
    if (shards !== undefined) return this.#replan(map, shards);
    if (!possibleMoves(map).next().done) return this.#move(map);
    if (map.shards.length < wanted) return this.#resize(map, wanted);
    return map.shards.length > wanted ? this.#retireEmptied(map) : undefined;
  }

  #applySetting(count: number): Task<void> | undefined {
    if (isFirstLeader(this.#shards.root.group)) return this.#want(count);
    if (!this.#hasIgnoredSetting)
      this.#host.log.warn('shards is ignored, because the keyspace was created with one: use coterie reshard', {
        db: this.#policy.db,
      });
    this.#hasIgnoredSetting = true;
    return undefined;
  }

  *#want(count: number): Task<void> {
    if (this.obstacle !== undefined) throw new TaskError(this.obstacle);
    yield* call(this.#shards, ROOT_SHARD, 'write', WANT_SHARDS, count);
  }

  /** After the root shard was bootstrapped again: makes this node's map replace those that it may have missed. */
  *#supersede(map: ShardMap): Task<void> {
    yield* call(this.#shards, ROOT_SHARD, 'write', WANT_SHARDS, map.wanted);
    yield* this.#commit(map, { transfer: null });
  }

  /** Only the process that commits a new shard bootstraps it, as its only voter. So no shard is bootstrapped twice. */
  *#resize(map: ShardMap, wanted: number): Task<void> {
    if (this.obstacle !== undefined) throw new TaskError(this.obstacle);
    const length = Math.min(MAX_NEW_SHARDS, Math.max(0, wanted - map.shards.length));
    const firstId = nextShardId(map, this.#shards.root.group.lifeCycle.generation);
    const added = Array.from({ length }, (_, i) => ({ id: firstId + i, voters: [] }));
    const shards = this.#balancer.place([...map.shards, ...added], wanted);
    yield* this.#commit(map, { wanted, shards, nextId: firstId + added.length });
    if (wanted !== map.wanted)
      this.#host.log.info('resharding a strong keyspace', { db: this.#policy.db, shards: wanted });
    for (const { id } of added) this.#shards.get(id)?.group.bootstrap([this.#host.actor]);
  }

  *#replan(map: ShardMap, shards: readonly ShardEntry[]): Task<void> {
    yield* this.#commit(map, { shards });
  }

  /** Requests that are still on their way to these shards get their replies first. */
  *#retireEmptied(map: ShardMap): Task<void> {
    yield* this.#waitFor(() => false);
    yield* this.#commit(map, { shards: map.wanted === 1 ? FIRST_MAP.shards : map.shards.slice(0, map.wanted) });
  }

  *#move(map: ShardMap): Task<void> {
    const shards = this.#shards;
    const move = this.capacity.firstThatFits(possibleMoves(map));
    if (move === undefined) {
      const names = this.capacity.fullNodes.map(({ name }) => name).sort();
      throw new TaskError(`no memory for more slots on ${names.join(', ')}: raise maxmemory, or add nodes`);
    }
    const isFirst = runsOf(map, move.to).length === 0;
    if (isFirst) yield* this.#awaitVoters(map, move.to);
    yield* this.#awaitDisk(move.to);
    const roundTripMs = Math.round(maxRoundTripMs(shards.peers()));
    const measure = [MEASURE_SLOTS, formatRanges([move]), roundTripMs, NEWEST_VERSION];
    // Both shards must respond before anything is frozen.
    const last = integerIn(yield* call(shards, move.from, 'read', ...measure));
    const transfer = { ...move, last };
    const targetMs = integerIn(yield* call(shards, move.to, 'ordered read', PREPARE_IMPORT, formatRanges([transfer])));
    const frozen = yield* this.#commit(map, { transfer });
    if (isFirst) yield* copyScripts(shards, move.to);
    yield* this.#copy(frozen.version, transfer, targetMs);
    yield* this.#commit(frozen, { runs: runsAfter(frozen, transfer), transfer: null });
    this.#problem = undefined;
  }

  /**
   * A new shard gets no slot before it has all its voters: the planned ones, or after a timeout any. If its first voter has
   * died, another shard replaces it.
   */
  *#awaitVoters(map: ShardMap, id: ShardId): Task<void> {
    const { view } = this.#shards.get(id)!;
    const entry = map.shards.find(shard => shard.id === id)!;
    const { wanted } = this.#balancer.quotas;
    yield* this.#waitFor(() => this.#balancer.isInPlace(entry));
    // The plan is short of voters while a region is away. Substitutes from another one would give that a majority.
    const count = Math.min(view.voterCount, entry.voters.length);
    if (view.hasHeardLeader && count >= wanted) return;
    const isUsable = (shard: ShardEntry): boolean =>
      runsOf(map, shard.id).length > 0 || this.#shards.get(shard.id)?.view.hasHeardLeader === true;
    if (!view.hasHeardLeader) yield* this.#commit(map, { shards: map.shards.filter(isUsable) });
    const down = this.#shards.root.view.topology.members.filter(({ name }) => !this.#host.peerOf(name)?.reachable);
    const reason = down.length > 0 ? `start ${down.map(({ name }) => name).join(', ')}` : this.#balancer.problem;
    throw new TaskError(`shard ${id} has ${count} of ${wanted} voters${reason === undefined ? '' : `: ${reason}`}`);
  }

  /** @param askedMs the target's time. */
  *#copy(version: number, { from, to }: Transfer, askedMs: number): Task<void> {
    let targetMs = askedMs;
    let cursor: Buffer = NO_CURSOR;
    do {
      const kind = cursor === NO_CURSOR ? 'ordered read' : 'read';
      const [next, chunk] = stringsIn(yield* this.#callWithMap(from, kind, EXPORT_SLOTS, version, cursor));
      const times = [targetMs, clockLeadMs(this.#shards, from, to)];
      targetMs = integerIn(yield* this.#callWithMap(to, 'write', IMPORT_SLOTS, version, cursor, ...times, chunk!));
      cursor = Buffer.from(next!);
      if (cursor.length > 0) yield* this.#awaitDisk(to);
    } while (cursor.length > 0);
  }

  /** A transfer can outrun the disk, and the backpressure would then delay the clients of all slots. */
  *#awaitDisk(id: ShardId): Task<void> {
    const { clock } = this.#host;
    const untilMs = clock.monotonicMs() + MAX_DISK_WAIT_MS;
    while (clock.monotonicMs() < untilMs && integerIn(yield* call(this.#shards, id, 'read', HAS_BACKLOG)) === 1)
      yield* this.#nextTick();
  }

  /** Repeats a command until the shard has adopted this version of the map. */
  *#callWithMap(
    id: ShardId,
    kind: Parameters<typeof call>[2],
    name: string,
    version: number,
    ...args: readonly Argument[]
  ): Task<Buffer> {
    const untilMs = this.#host.clock.monotonicMs() + this.#timeoutMs;
    while (this.#shards.map.version === version && this.#host.clock.monotonicMs() < untilMs) {
      const reply = yield* call(this.#shards, id, kind, name, version, ...args);
      if (!isNotServed(reply)) return reply;
      yield* this.#nextTick();
    }
    throw new TaskError(`shard ${id} has not joined the transfer`);
  }

  *#abort(map: ShardMap): Task<void> {
    yield* this.#commit(map, { transfer: null });
    this.#retryMs = this.#host.clock.monotonicMs() + RETRY_MS;
  }

  /** Commits the successor of a map, and announces it. @throws TaskError if that may have failed. */
  *#commit(map: ShardMap, changes: Partial<ShardMap>): Task<ShardMap> {
    const next = { ...map, ...changes, version: nextVersion(map, this.#shards.root.group.lifeCycle.generation) };
    assertSuccessor(map, next);
    const outcome = yield* resultOf<BatchOutcome>(done => this.#shards.root.group.propose([adoptionOf(next)], done));
    if (outcome.status !== 'applied' || integerIn(outcome.replies[0]!) === 0)
      throw new TaskError('the leader of shard 0 has changed');
    this.#shards.learn(next);
    this.#shards.announce({ isAdvancing: false, problem: this.#shards.problem });
    return next;
  }

  /** @returns false after the timeout of a request. */
  *#waitFor(isReached: () => boolean): Task<boolean> {
    const untilMs = this.#host.clock.monotonicMs() + this.#timeoutMs;
    while (!isReached() && this.#host.clock.monotonicMs() < untilMs) yield* this.#nextTick();
    return isReached();
  }

  *#nextTick(): Task<void> {
    yield resume => {
      this.#atNextTick = resume;
    };
  }
}

function hasCheckpoint({ store }: Dataset): boolean {
  return store.find(slotOf(CHECKPOINT_KEY), store.hashOf(CHECKPOINT_KEY), CHECKPOINT_KEY) !== NO_RECORD;
}

/**
 * Whether this node leads a new keyspace: no earlier leader has appended a command. Only that leader commits its `shards`
 * setting, so no later election, restart or join can divide a keyspace that is in use.
 */
function isFirstLeader({ leads, raft }: Group): boolean {
  if (!leads || raft === undefined || raft.log.snapshot.index > BOOTSTRAP_INDEX) return false;
  const { log, term } = raft;
  for (let index = log.first; index <= log.last && log.termAt(index) !== term; index++)
    if (log.at(index)!.kind === 'command') return false;
  return true;
}

/**
 * How far the Unix time of the shard `to` is ahead of that of `from`. Every node follows the clocks of all shards through
 * their leaders' polls, so this does not depend on how long a request takes.
 */
function clockLeadMs(shards: ShardSet, from: ShardId, to: ShardId): number {
  const [source, target] = [shards.get(from), shards.get(to)];
  return source && target ? Math.round(unixMsOf(target) - unixMsOf(source)) : 0;
}

/** The polls of a leader in another region arrive half a round trip late. */
function unixMsOf({ group, view }: Shard): number {
  return group.clock.unixMs() + (view.leaderPeer?.roundTripMs ?? 0) / 2;
}
