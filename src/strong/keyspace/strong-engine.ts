import type { Peer } from '../../cluster/peers/peer.ts';
import type { Engine, EngineMembership, NextEpoch, TransferProgress } from '../../engine/engine.ts';
import type { EngineHost, ScriptingHost } from '../../engine-host/engine-host.ts';
import type { EngineGauges } from '../../engine-host/engine-stats.ts';
import type { EngineStorage, StoragePorts } from '../../engine-host/engine-storage.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import { sum } from '../../lib/sum.ts';
import { Reservation } from '../../lib/working-memory.ts';
import type { VoterCandidate } from '../../raft/host/voters.ts';
import { type LogLimits, logLimitsWithin } from '../member/log-limits.ts';
import { databaseOf } from '../member/messages.ts';
import type { Shard } from '../shard/shard.ts';
import { StrongStorage } from './persistence/strong-storage.ts';
import { isCatchingUp } from './search/index-warm-up.ts';
import { StrongKeyspace } from './strong-keyspace.ts';

/** The engine of `strong` keyspaces. Each shard is a Raft group (D. Ongaro, 2014) that replicates a log of commands. */
export class StrongEngine implements Engine, EngineMembership {
  readonly membership = this;
  readonly messageTypes = [MessageType.strong];
  readonly databases: ReadonlyMap<number, StrongKeyspace>;
  readonly #host: EngineHost & ScriptingHost;
  readonly #logLimits: LogLimits;
  /** What the logs retain for lagging followers, beyond their usual size. */
  readonly #logMemory: Reservation;

  constructor(
    policies: readonly KeyspacePolicy[],
    host: EngineHost & ScriptingHost,
    requestTimeoutMs: number,
    logLimits?: LogLimits,
  ) {
    this.#host = host;
    this.#logMemory = new Reservation(host.workingMemory, 'external');
    this.#logLimits = logLimits ?? logLimitsWithin(host.workingMemory, this.#logMemory);
    this.databases = new Map(
      policies.map(policy => [policy.db, new StrongKeyspace(policy, host, requestTimeoutMs, this.#logLimits)]),
    );
  }

  get #shards(): readonly Shard[] {
    return [...this.databases.values()].flatMap(({ shards }) => shards.all);
  }

  bootstrapped(bootstrapMembers: readonly VoterCandidate[]): void {
    for (const { shards } of this.databases.values()) shards.root.bootstrapped(bootstrapMembers);
  }

  receive(from: Peer, message: Buffer): void {
    const db = databaseOf(message);
    const keyspace = db === undefined ? undefined : this.databases.get(db);
    if (keyspace === undefined) throw new MalformedMessageError(`This node has no strong keyspace ${db}`);
    keyspace.receive(from, message);
  }

  linkDown(peer: Peer): void {
    for (const { router } of this.#shards) router.remote.linkDown(peer);
  }

  tick(): void {
    for (const keyspace of this.databases.values()) keyspace.tick();
    this.#host.graphs.tick(this.#host.clock, () => this.#shards.some(isCatchingUp));
    const { compactAfter, memoryBytes } = this.#logLimits;
    const logBytes = sum(this.#shards.map(({ group }) => group.raft?.log.bytes ?? 0));
    // Only large entries exceed the limit, and they must not keep other work out until the next compaction.
    this.#logMemory.resize(Math.floor(Math.min(Math.max(0, logBytes - 2 * compactAfter), memoryBytes)));
  }

  // Strong keyspaces are not on the ring: their leaders choose the voters.

  adopt({ topology }: NextEpoch): void {
    for (const shard of this.#shards) shard.adopt(topology);
  }

  progress(isLeaving: boolean): Partial<TransferProgress> {
    const delaying = [...this.databases.values()].filter(({ commands }) => commands.delaysDeparture);
    return { leftovers: isLeaving ? delaying.length : 0 };
  }

  /** A group with a leader has all committed writes on a live majority. It must keep one without the member. */
  isHeldWithout(lost: Peer): boolean {
    return this.#shards.every(({ view }) => {
      const keepsMajority = view.voterCount > 2 || !view.voters().includes(lost);
      return !view.isBootstrapped || (view.hasLeader && keepsMajority);
    });
  }

  openStorage(ports: StoragePorts): EngineStorage {
    return new StrongStorage([...this.databases.values()], ports, this.#host);
  }

  gauges(): Partial<EngineGauges> {
    let expiredKeys = 0;
    for (const { group } of this.#shards)
      expiredKeys += group.machine.databases.sum(({ store }) => store.expiry.expiredCount);
    return { expiredKeys };
  }
}
