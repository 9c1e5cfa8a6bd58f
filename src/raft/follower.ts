import type { MemberId } from './configuration.ts';
import type { Lease } from './lease.ts';
import type { Log } from './log.ts';
import type { MessageBody, MessageOf, Shortage } from './messages.ts';
import type { RaftLimits } from './options.ts';
import { IncomingSnapshot } from './snapshot-transfer.ts';

/**
 * How a follower handles its leader's messages: the receiver's side of AppendEntries (§5.3) and InstallSnapshot (§7).
 */
export class Follower {
  readonly #actor: string;
  readonly #log: Log;
  readonly #lease: Lease | undefined;
  readonly #limits: RaftLimits;
  readonly #send: (to: MemberId, body: MessageBody, term?: number) => void;
  readonly incomingSnapshot = new IncomingSnapshot();
  /** According to the leader, no member needs the entries up to this index. */
  neededAfter = 0;

  constructor(
    actor: string,
    log: Log,
    lease: Lease | undefined,
    limits: RaftLimits,
    send: (to: MemberId, body: MessageBody, term?: number) => void,
  ) {
    this.#actor = actor;
    this.#log = log;
    this.#lease = lease;
    this.#limits = limits;
    this.#send = send;
  }

  onAppend({ from, prevIndex, prevTerm, commit, neededAfter, entries }: MessageOf<'append'>): void {
    const log = this.#log;
    this.neededAfter = neededAfter ?? commit;
    // Committed entries agree with every later leader's log. They may be compacted here, so there is nothing to
    // compare.
    if (prevIndex < log.commit) return this.#send(from, { type: 'append-reply', index: log.commit });
    const index = log.accept({ index: prevIndex, term: prevTerm }, entries);
    if (index === undefined) {
      const hint = log.latestPossibleMatch({ index: prevIndex, term: prevTerm });
      const refusal = { index: prevIndex, hintIndex: hint.index, hintTerm: hint.term };
      const receiving = this.incomingSnapshot.indexFromOtherThan(from, this.#limits.electionTicks);
      return this.#send(from, { type: 'append-refused', ...refusal, ...(receiving !== undefined && { receiving }) });
    }
    log.commitTo(Math.min(commit, index));
    this.#send(from, { type: 'append-reply', index });
  }

  onHeartbeat(
    { from, commit, round, term, sentMs, neededAfter }: MessageOf<'heartbeat'>,
    shortage: Shortage | undefined,
  ): void {
    const log = this.#log;
    this.neededAfter = neededAfter ?? commit;
    log.hadAcknowledged({ index: commit, term });
    if (commit <= log.last) log.commitTo(commit);
    this.#send(from, {
      type: 'heartbeat-reply',
      round,
      ...(log.hasGap && { last: log.last }),
      ...(shortage && { shortage }),
      ...this.#promise(sentMs),
    });
  }

  #promise(sentMs: number | undefined): Pick<MessageOf<'heartbeat-reply'>, 'promised' | 'request'> | undefined {
    const lease = this.#lease;
    if (sentMs === undefined || lease === undefined) return undefined;
    lease.promise();
    return { promised: sentMs, ...(lease.isWanted && { request: { origin: this.#actor, sentMs: lease.holderMs() } }) };
  }

  /** The entry at the leader's commit index is of its own term. A log that has it agrees with the leader's to its end. */
  onLease({ request, durationMs, commit, term }: MessageOf<'lease'>): void {
    const hasCommitted = commit <= this.#log.commit || this.#log.has({ index: commit, term });
    if (request.origin === this.#actor && hasCommitted) this.#lease?.extend(request.sentMs + durationMs);
  }

  /** @returns whether the snapshot was installed and has replaced the log. */
  onSnapshot({ from, term, chunk }: MessageOf<'snapshot'>): boolean {
    const log = this.#log;
    const { snapshot } = chunk;
    if (snapshot.index <= log.commit || log.has(snapshot)) {
      log.commitTo(snapshot.index);
      this.#send(from, { type: 'append-reply', index: log.commit });
      return false;
    }
    if (this.#limits.discardsBeforeSnapshot && log.last > 0 && chunk.offset === 0 && !chunk.isLast) {
      // An acknowledgement may be waiting for these entries to become durable. The leader sends the chunk again.
      if (log.stable < log.last) return false;
      log.discard(snapshot);
    }
    const wanted = this.incomingSnapshot.take(from, term, chunk);
    if (wanted !== 'complete') {
      this.#send(from, { type: 'snapshot-reply', index: snapshot.index, offset: wanted }, term);
      return false;
    }
    log.restore(snapshot);
    this.#send(from, { type: 'append-reply', index: snapshot.index });
    return true;
  }
}
