import type { Configuration, MemberId } from './configuration.ts';
import type { MessageBody, MessageOf } from './messages.ts';
import type { RaftLimits } from './options.ts';
import type { SnapshotMeta, SnapshotReader } from './snapshot.ts';
import { MAX_SILENT_TIMEOUTS, OutgoingSnapshot } from './snapshot-transfer.ts';

type Send = (to: MemberId, body: MessageBody, term: number) => void;

interface Transfer {
  readonly outgoing: OutgoingSnapshot;
  /** The term in which this member began or resumed it as the leader. */
  readonly term: number;
  /** Ticks since the last acknowledgement. */
  silentTicks: number;
}

/**
 * This member's unfinished snapshot transfers. They outlive its leadership, because a large one may take longer than any
 * term of an overloaded group. That is safe: a snapshot is committed state, which every later leader has too.
 *
 * Chunks and their acknowledgements keep the term of their transfer. So a former leader makes no claim on the current
 * term, and cannot be confused with another process of the same member.
 */
export class SnapshotSender {
  readonly #snapshots: SnapshotReader;
  readonly #limits: RaftLimits;
  readonly #send: Send;
  readonly #transfers = new Map<MemberId, Transfer>();

  constructor(snapshots: SnapshotReader, limits: RaftLimits, send: Send) {
    this.#snapshots = snapshots;
    this.#limits = limits;
    this.#send = send;
  }

  begin(member: MemberId, term: number, snapshot: SnapshotMeta): OutgoingSnapshot {
    const outgoing = new OutgoingSnapshot(snapshot);
    this.#transfers.set(member, { outgoing, term, silentTicks: 0 });
    return outgoing;
  }

  /** @returns the unfinished transfer, if the log from index `first` on has the entries after its snapshot. */
  resume(member: MemberId, term: number, first: number): OutgoingSnapshot | undefined {
    const outgoing = this.#transfers.get(member)?.outgoing;
    if (outgoing === undefined || outgoing.snapshot.index + 1 < first) return undefined;
    outgoing.resume();
    this.#transfers.set(member, { outgoing, term, silentTicks: 0 });
    return outgoing;
  }

  end(member: MemberId): void {
    this.#transfers.delete(member);
  }

  applyConfiguration(configuration: Configuration): void {
    for (const member of this.#transfers.keys()) if (!configuration.isMember(member)) this.end(member);
  }

  onSnapshotReply({ from, term, index, offset }: MessageOf<'snapshot-reply'>): void {
    const transfer = this.#transfers.get(from);
    if (transfer?.term !== term || transfer.outgoing.snapshot.index !== index) return;
    transfer.silentTicks = 0;
    transfer.outgoing.wanted(offset);
  }

  /** The reply to a last chunk. */
  onAppendReply({ from, index }: MessageOf<'append-reply'>): void {
    if (index >= (this.#transfers.get(from)?.outgoing.snapshot.index ?? 0)) this.end(from);
  }

  tick(): void {
    for (const transfer of this.#transfers.values()) {
      transfer.silentTicks++;
      transfer.outgoing.tick();
    }
  }

  /** Sends the chunks that are due. @returns false if the next one is not available. */
  sendChunks(member: MemberId): boolean {
    const { outgoing, term } = this.#transfers.get(member)!;
    while (outgoing.isDue && outgoing.bytesInTick < this.#limits.snapshotBytesPerTick) {
      const { snapshot, offset } = outgoing;
      const chunk = this.#snapshots.read(snapshot.index, offset, this.#limits.snapshotChunkBytes, member);
      if (chunk === undefined) return false;
      this.#send(member, { type: 'snapshot', chunk: { snapshot, offset, ...chunk } }, term);
      outgoing.sent(chunk);
    }
    return true;
  }

  /** On a former leader: continues the transfers whose receivers respond. Only a leader may send a first chunk. */
  flush(): void {
    const { electionTicks } = this.#limits;
    for (const [member, { outgoing, silentTicks }] of this.#transfers) {
      if (silentTicks >= MAX_SILENT_TIMEOUTS * electionTicks) continue;
      outgoing.retry(electionTicks);
      if (outgoing.offset > 0 && !this.sendChunks(member)) this.end(member);
    }
  }
}
