import type { Peer } from '../../cluster/peers/peer.ts';
import { Polls } from '../../cluster/peers/polls.ts';
import { allMembers, lostMembers } from '../../cluster/topology/topology.ts';
import type { EngineHost } from '../../engine-host/engine-host.ts';
import { fnv1a } from '../../lib/fnv1a.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { FIRST_GENERATION } from '../machine/generation.ts';
import { recoverScripts } from '../machine/shards/script-copies.ts';
import { encodeMap, isSharded, ROOT_SHARD, type ShardId } from '../machine/shards/shard-map.ts';
import type { Group } from '../member/group.ts';
import { encodeStrong } from '../member/messages.ts';
import type { RecoveryMessage, ReplicaReport } from '../member/recovery-messages.ts';
import { chooseReplica, hasLeaderError, type Survey, stillApplying } from '../shard/choose-replica.ts';
import { fetchCopies } from './shards/script-sharing.ts';
import type { ShardSet } from './shards/shard-set.ts';
import { runTask, type Task } from './shards/shard-tasks.ts';

const TIMEOUT_MS = 10_000;
/** The chosen node responds when it has applied its whole log, or after this long. */
const APPLY_MS = 8_000;
const RESEND_MS = 500;

const IN_PROGRESS = 'UNAVAILABLE another recovery of this group is in progress: try again';

type Done = (error: string | undefined) => void;

/** A group that this node is bootstrapping again. */
interface Starting {
  readonly group: Group;
  readonly deadlineMs: number;
  readonly done: Done;
}

/**
 * `COTERIE GROUPS BOOTSTRAP`: restarts a Raft group that has lost its majority for good. One node's view may be empty or
 * old, so the node that gets the command only coordinates. It asks every live member for its replica, and the node with
 * the best one starts a new generation. The others then set theirs aside (`LifeCycle.setMemberAside`).
 */
export class Recovery {
  readonly #shards: ShardSet;
  readonly #db: number;
  readonly #host: EngineHost;
  readonly #surveys: Polls<ReplicaReport>;
  readonly #bootstraps: Polls<string | null>;
  readonly #starting = new Set<Starting>();

  constructor(shards: ShardSet, db: number, host: EngineHost) {
    this.#shards = shards;
    this.#db = db;
    this.#host = host;
    // A late response to an earlier process of this node must match no request.
    const ports = { clock: host.clock, firstId: fnv1a(host.actor) };
    this.#surveys = new Polls(ports);
    this.#bootstraps = new Polls(ports);
  }

  /** As `StrongCommands.rebootstrap`. */
  begin(shard: ShardId | undefined, isForced: boolean, done: Done): void {
    if (shard === undefined && isSharded(this.#shards.map))
      return done(`ERR the keyspace has shards: name one, as in ${this.#db}/0`);
    const id = shard ?? ROOT_SHARD;
    if (this.#shards.get(id) === undefined) return done(`ERR the keyspace has no shard ${id}`);
    this.#survey(id, survey => {
      const choice = typeof survey === 'string' ? { error: survey } : chooseReplica(survey, isForced);
      if ('error' in choice) done(choice.error);
      else this.#bootstrapOn(choice.node, id, choice.generation, done);
    });
  }

  /** @param done gets an error reply if a live member does not respond. */
  #survey(shard: ShardId, done: (survey: Survey | string) => void): void {
    const { topology } = this.#shards.root.view;
    const others = allMembers(topology)
      .flatMap(({ name }) => this.#host.peerOf(name) ?? [])
      .filter(({ name, isSelf }) => !isSelf && !lostMembers(topology).includes(name));
    const members = others.filter(({ isConnected }) => isConnected);
    const reports = new Map<NodeName, ReplicaReport>();
    this.#surveys.begin({
      members,
      timeoutMs: TIMEOUT_MS,
      resendMs: RESEND_MS,
      send: (to, id) => this.#send(to, { kind: 'describe', id, shard }),
      onResponse: (report, from) => void reports.set(from.name, report),
      isDone: () => members.every(({ name, isConnected }) => reports.has(name) || !isConnected),
      done: failure => {
        if (failure !== undefined) return done(`UNAVAILABLE ${failure}: try again`);
        const unreachable = others.map(({ name }) => name).filter(name => !reports.has(name));
        done({ reports: reports.set(this.#host.self.name, this.#describe(shard)), unreachable });
      },
    });
  }

  #bootstrapOn(node: NodeName, shard: ShardId, generation: number, done: Done): void {
    const peer = this.#host.peerOf(node);
    if (peer === undefined) return done(`UNAVAILABLE ${node} has left the cluster: try again`);
    if (peer.isSelf) return this.#bootstrap(shard, generation, done);
    let error: string | undefined;
    this.#bootstraps.begin({
      members: [peer],
      timeoutMs: TIMEOUT_MS,
      send: (to, id) => this.#send(to, { kind: 'bootstrap', id, shard, generation }),
      onResponse: response => {
        error = response ?? undefined;
      },
      done: failure => done(failure === undefined ? error : `INDETERMINATE ${failure}: check COTERIE GROUPS`),
    });
  }

  receive(from: Peer, message: RecoveryMessage): void {
    const { id } = message;
    switch (message.kind) {
      case 'describe':
        return void this.#send(from, { kind: 'described', id, report: this.#describe(message.shard) });
      case 'described':
        return this.#surveys.receive(from, id, message.report);
      case 'bootstrap':
        return this.#bootstrap(message.shard, message.generation, error =>
          this.#send(from, { kind: 'bootstrapped', id, error: error ?? null }),
        );
      case 'bootstrapped':
        return this.#bootstraps.receive(from, id, message.error);
    }
  }

  tick(): void {
    this.#surveys.tick();
    this.#bootstraps.tick();
    for (const starting of this.#starting) this.#respondIfDue(starting);
  }

  #respondIfDue(starting: Starting): void {
    const { group, deadlineMs, done } = starting;
    if (group.lifeCycle.isBootstrapping && this.#host.clock.monotonicMs() < deadlineMs) return;
    this.#starting.delete(starting);
    if (group.lifeCycle.isBootstrapping) done(`INDETERMINATE ${stillApplying(this.#host.self.name)}`);
    else done(group.lifeCycle.generation.by === this.#host.actor ? undefined : IN_PROGRESS);
  }

  #describe(id: ShardId): ReplicaReport {
    const { group, view } = this.#shards.get(id) ?? {};
    const log = group?.hasDiscardedKeys === false ? group.raft?.log : undefined;
    return {
      leader: view?.liveLeader ?? null,
      generation: (group?.lifeCycle.generation ?? FIRST_GENERATION).number,
      mapVersion: this.#shards.map.version,
      needsRestart: group?.hasDiscardedKeys === true && group.isDurable,
      isBootstrapping: group?.lifeCycle.isBootstrapping === true,
      log:
        group === undefined || log === undefined || log.last === 0
          ? null
          : {
              member: group.id,
              voters: log.configurations.latest.voters,
              lastTerm: log.lastTerm,
              lastIndex: log.last,
              hasFailed: group.applier.failedIndex !== undefined,
            },
    };
  }

  /** Starts the generation from this node's replica. @param done gets an error reply if that is no longer right. */
  #bootstrap(id: ShardId, generation: number, done: Done): void {
    const obstacle = this.#obstacleTo(id, generation);
    if (obstacle !== undefined) done(obstacle);
    else if (id !== ROOT_SHARD || !isSharded(this.#shards.map)) this.#start(id, generation, done);
    else runTask(this.#startRoot(generation, done), problem => problem && done(`UNAVAILABLE ${problem}: try again`));
  }

  #obstacleTo(id: ShardId, generation: number): string | undefined {
    const { all, map } = this.#shards;
    const shard = this.#shards.get(id);
    if (shard === undefined) return `ERR the keyspace has no shard ${id}`;
    const { group, view } = shard;
    if (view.liveLeader !== undefined) return hasLeaderError(view.liveLeader);
    if (generation <= group.lifeCycle.generation.number || group.lifeCycle.isSettingAside) return IN_PROGRESS;
    // The recovered root shard makes this node's map final. A shard that is down may have given slots away since.
    const down = id === ROOT_SHARD ? all.filter(other => other !== shard && !other.view.confirms(map)) : [];
    if (down.length === 0) return undefined;
    const names = down.map(other => `${this.#db}/${other.id}`).join(', ');
    return `ERR shard 0 comes last: first start the voters of ${names}, or recover those shards`;
  }

  /**
   * The root shard takes its scripts, functions and search indexes back from the others before it runs any command. Its
   * first change, even the script of an `EVAL`, replaces their copies.
   */
  *#startRoot(generation: number, done: Done): Task<void> {
    const copies = yield* fetchCopies(this.#shards);
    const obstacle = this.#obstacleTo(ROOT_SHARD, generation);
    if (obstacle !== undefined) return done(obstacle);
    this.#start(ROOT_SHARD, generation, done, () => {
      const { shard, replica } = this.#shards.root.group.machine;
      recoverScripts(shard, replica, copies);
      // A replica that knows of no other shard would not version its changes.
      shard.adopt(encodeMap(this.#shards.map));
    });
  }

  /** @param prepare as for `LifeCycle.rebootstrap`. */
  #start(id: ShardId, generation: number, done: Done, prepare = (): void => {}): void {
    const { group } = this.#shards.get(id)!;
    this.#host.log.warn('a client has bootstrapped a strong keyspace again from the data of this node', {
      db: this.#db,
      ...(id !== ROOT_SHARD && { shard: id }),
      keys: group.machine.databases.keyCount,
    });
    group.lifeCycle.rebootstrap(generation, prepare);
    const starting = { group, deadlineMs: this.#host.clock.monotonicMs() + APPLY_MS, done };
    this.#starting.add(starting);
    this.#respondIfDue(starting);
  }

  #send(to: Peer, message: RecoveryMessage): boolean {
    return this.#host.send(to, encodeStrong(this.#db, { type: 'recovery', message }));
  }
}
