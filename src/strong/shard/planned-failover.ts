import type { FailoverDone } from '../../commands/ports/replication.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { ShardContext } from './requests/shard-context.ts';

/** The request is repeated at this interval: it may be lost, and the leader ignores it while no voter is current. */
const REPEAT_MS = 100;

interface Attempt {
  /** The first leader that this node has reached. */
  from: NodeName | undefined;
  readonly to: NodeName | undefined;
  readonly deadlineMs: number;
  readonly done: FailoverDone;
  repeatMs: number;
}

/**
 * Asks the leader of a shard to transfer its leadership (`Voters.requestTransfer`), until this node reaches the new
 * leader. The request has no response, and names the leader's term, so that a late copy moves nothing.
 */
export class PlannedFailover {
  readonly #shard: ShardContext;
  #attempt: Attempt | undefined;

  constructor(shard: ShardContext) {
    this.#shard = shard;
  }

  get isInProgress(): boolean {
    return this.#attempt !== undefined;
  }

  /** As `ReplicationPort.failOver`. */
  begin(to: NodeName | undefined, timeoutMs: number, done: FailoverDone): void {
    const { host, view } = this.#shard;
    if (view.reachesLeader && !view.servesAsLeader && host.clusterVersion() < SINCE.plannedFailovers)
      return done(`UNAVAILABLE some nodes may run 0.8.0: send FAILOVER to the leader, ${view.leader}`);
    const nowMs = host.clock.monotonicMs();
    this.#attempt = { from: undefined, to, deadlineMs: nowMs + timeoutMs, done, repeatMs: nowMs };
    this.tick();
  }

  tick(): void {
    const attempt = this.#attempt;
    if (attempt === undefined) return;
    const { host, view, voters } = this.#shard;
    const nowMs = host.clock.monotonicMs();
    const leader = view.reachesLeader ? view.leaderPeer : undefined;
    attempt.from ??= leader?.name;
    const { from, to } = attempt;
    if (leader !== undefined && (to === undefined ? leader.name !== from : leader.name === to)) this.end(undefined);
    else if (nowMs >= attempt.deadlineMs) this.end(`ERR FAILOVER timed out: ${this.#obstacle(to)}`);
    else if (leader !== undefined && nowMs >= attempt.repeatMs) {
      attempt.repeatMs = nowMs + REPEAT_MS;
      if (leader.isSelf || host.clusterVersion() >= SINCE.plannedFailovers)
        this.#shard.deliver(leader, { type: 'transfer', term: voters.status.term, ...(to !== undefined && { to }) });
    }
  }

  #obstacle(to: NodeName | undefined): string {
    const { view } = this.#shard;
    if (!view.reachesLeader) return 'this node reaches no leader';
    const causes = 'is behind, is stopping or lacks disk space, or the voters are changing';
    return `${view.leader} still leads, because ${to ?? 'every other voter'} ${causes}`;
  }

  /** A transfer that the leader has begun goes on. */
  end(error: string | undefined): void {
    const attempt = this.#attempt;
    this.#attempt = undefined;
    attempt?.done(error);
  }
}
