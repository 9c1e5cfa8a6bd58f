import type { MemberId } from './configuration.ts';
import type { Lease } from './lease.ts';
import type { Log } from './log.ts';
import type { MessageBody, MessageOf } from './messages.ts';
import { IncomingSnapshot } from './snapshot-transfer.ts';

/**
 * How a follower handles its leader's messages: the receiver's side of AppendEntries (§5.3) and InstallSnapshot (§7).
 */
export class Follower {
  readonly #actor: string;
  readonly #log: Log;
  readonly #lease: Lease | undefined;
  readonly #discardsBeforeSnapshot: boolean;
  readonly #send: (to: MemberId, body: MessageBody) => void;
  readonly incomingSnapshot = new IncomingSnapshot();

  constructor(
    actor: string,
    log: Log,
    lease: Lease | undefined,
    discardsBeforeSnapshot: boolean,
    send: (to: MemberId, body: MessageBody) => void,
  ) {
    this.#actor = actor;
    this.#log = log;
    this.#lease = lease;
    this.#discardsBeforeSnapshot = discardsBeforeSnapshot;
    this.#send = send;
  }

  onAppend({ from, prevIndex, prevTerm, commit, entries }: MessageOf<'append'>): void {
    const log = this.#log;
    // Committed entries agree with every later leader's log. They may be compacted here, so there is nothing to
    // compare.
    if (prevIndex < log.commit) return this.#send(from, { type: 'append-reply', index: log.commit });
    const index = log.accept({ index: prevIndex, term: prevTerm }, entries);
    if (index === undefined) {
      const hint = log.latestPossibleMatch({ index: prevIndex, term: prevTerm });
      const refusal = { index: prevIndex, hintIndex: hint.index, hintTerm: hint.term };
      return this.#send(from, { type: 'append-refused', ...refusal });
    }
    log.commitTo(Math.min(commit, index));
    this.#send(from, { type: 'append-reply', index });
  }

  onHeartbeat({ from, commit, round, term, sentMs }: MessageOf<'heartbeat'>): void {
    const log = this.#log;
    log.hadAcknowledged({ index: commit, term });
    if (commit <= log.last) log.commitTo(commit);
    this.#send(from, {
      type: 'heartbeat-reply',
      round,
      ...(log.hasGap && { last: log.last }),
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
    if (this.#discardsBeforeSnapshot && log.last > 0 && chunk.offset === 0 && !chunk.isLast) {
      // An acknowledgement may be waiting for these entries to become durable. The leader sends the chunk again.
      if (log.stable < log.last) return false;
      log.discard(snapshot);
    }
    const wanted = this.incomingSnapshot.take(from, term, chunk);
    if (wanted !== 'complete') {
      this.#send(from, { type: 'snapshot-reply', index: snapshot.index, offset: wanted });
      return false;
    }
    log.restore(snapshot);
    this.#send(from, { type: 'append-reply', index: snapshot.index });
    return true;
  }
}
