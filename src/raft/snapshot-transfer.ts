import type { MemberId } from './configuration.ts';
import type { ChunkData, SnapshotChunk, SnapshotMeta } from './snapshot.ts';

/** A former leader and its receiver wait for each other for at most this many election timeouts. */
export const MAX_SILENT_TIMEOUTS = 20;
const MIN_SILENT_TIMEOUTS = 2;

/**
 * The receiving side of InstallSnapshot (§7). A chunk of another snapshot restarts the transfer. So does a chunk of the
 * same snapshot from another leader, because two members may encode the same state differently.
 *
 * A leader that is re-elected resumes its transfer. If it sends the first chunk instead, it has restarted and lost its
 * encoding, so that restarts the transfer too.
 */
export class IncomingSnapshot {
  #from: MemberId | undefined;
  /** The term of the last chunk. */
  #term = 0;
  #snapshot: SnapshotMeta | undefined;
  #offset = 0;
  readonly #chunks: SnapshotChunk[] = [];
  /** Ticks from the first chunk to the latest, and since then. */
  #activeTicks = 0;
  #silentTicks = 0;

  tick(): void {
    this.#silentTicks++;
  }

  /** Whether this is a later chunk of the transfer in progress. */
  isContinuedBy(from: MemberId, term: number, { snapshot, offset }: SnapshotChunk): boolean {
    return offset > 0 && from === this.#from && term >= this.#term && snapshot.index === this.#snapshot?.index;
  }

  /**
   * The index of the snapshot that another member than the leader is sending; undefined if there is none, or it has
   * stalled. The sender may be dead, so a pause is worth only as much time as the transfer has taken.
   */
  indexFromOtherThan(leader: MemberId, electionTicks: number): number | undefined {
    const timeouts = Math.min(Math.max(MIN_SILENT_TIMEOUTS, this.#activeTicks / electionTicks), MAX_SILENT_TIMEOUTS);
    const isAdvancing = this.#offset > 0 && this.#silentTicks < timeouts * electionTicks;
    return isAdvancing && leader !== this.#from ? this.#snapshot?.index : undefined;
  }

  /** Accepts the chunk if it is the next one. @returns the offset of the next chunk, or `complete`. */
  take(from: MemberId, term: number, chunk: SnapshotChunk): number | 'complete' {
    const { snapshot, offset, data, isLast } = chunk;
    const isSamePosition = this.#snapshot?.index === snapshot.index && this.#snapshot.term === snapshot.term;
    if (!isSamePosition || from !== this.#from || (offset === 0 && term !== this.#term)) {
      this.#from = from;
      this.#snapshot = snapshot;
      this.#offset = 0;
    }
    this.#term = term;
    if (offset !== this.#offset) return this.#offset;
    this.#chunks.push(chunk);
    this.#activeTicks = offset === 0 ? 0 : this.#activeTicks + this.#silentTicks;
    this.#silentTicks = 0;
    this.#offset += data.length;
    if (!isLast) return this.#offset;
    this.#snapshot = undefined;
    return 'complete';
  }

  /** The chunks to persist, in order. */
  takeChunks(): readonly SnapshotChunk[] {
    return this.#chunks.length === 0 ? [] : this.#chunks.splice(0);
  }
}

/** The limit on chunks in flight to one follower. */
export const MAX_CHUNKS_IN_FLIGHT = 8;
/** The retransmission timeout, in round trips of a chunk. */
const TIMEOUT_ROUND_TRIPS = 3;
/** The longest retransmission timeout, as a multiple of the shortest. */
const MAX_BACKOFF = 32;

/**
 * The sending side of InstallSnapshot. Chunks are pipelined with slow start: each acknowledgement widens the window by
 * one, up to the limit. After a loss the follower rejects later chunks, and the transfer resumes from there
 * (go-back-N).
 *
 * Only a timeout causes that. A duplicate acknowledgement may answer a duplicate chunk, so reacting to it would send all
 * later chunks twice (the Sorcerer's Apprentice syndrome). As in TCP, the timeout follows the round trip time and
 * doubles when it expires. Otherwise duplicates would fill a link that is slow, or shared with other shards.
 */
export class OutgoingSnapshot {
  readonly snapshot: SnapshotMeta;
  /** What has been sent since the last tick. */
  bytesInTick = 0;
  /** The follower has all bytes before this offset. */
  #received = 0;
  /** The end offset of each chunk in flight, ascending, and the tick at which it was sent. */
  #inFlight: { readonly end: number; readonly sentAt: number }[] = [];
  /** Chunks up to this offset may have been sent twice, so their round trip is unknown (Karn's algorithm). */
  #repeatedUpTo = 0;
  #window = 1;
  #hasSentLast = false;
  /** The next chunk was not available. */
  #isWaiting = false;
  /** How long chunks have been in flight without an acknowledgement. */
  #idleTicks = 0;
  #timeoutTicks = 0;
  #now = 0;

  constructor(snapshot: SnapshotMeta) {
    this.snapshot = snapshot;
  }

  /** Where the next chunk begins. */
  get offset(): number {
    return this.#inFlight.at(-1)?.end ?? this.#received;
  }

  /** Whether to send the chunk at `offset` now. */
  get isDue(): boolean {
    return !this.#isWaiting && !this.#hasSentLast && this.#inFlight.length < this.#window;
  }

  sent({ data, isLast }: ChunkData): void {
    this.#inFlight.push({ end: this.offset + data.length, sentAt: this.#now });
    this.#hasSentLast = isLast;
    this.bytesInTick += data.length;
  }

  /** The next chunk is not available yet. The next heartbeat retries. */
  wait(): void {
    this.#isWaiting = true;
  }

  tick(): void {
    this.#now++;
    this.bytesInTick = 0;
    if (this.#inFlight.length > 0) this.#idleTicks++;
  }

  /**
   * Call this often while the follower is alive.
   *
   * @param minTicks the shortest timeout after which the chunks in flight count as lost.
   */
  retry(minTicks: number): void {
    this.#isWaiting = false;
    const timeoutTicks = Math.min(Math.max(minTicks, this.#timeoutTicks), MAX_BACKOFF * minTicks);
    if (this.#idleTicks < timeoutTicks) return;
    this.#timeoutTicks = 2 * timeoutTicks;
    this.resume();
  }

  /** Sends again from the last acknowledged chunk. */
  resume(): void {
    this.#repeatedUpTo = Math.max(this.#repeatedUpTo, this.offset);
    this.#retransmit();
  }

  /** Sends again from the first chunk. */
  restart(): void {
    this.#received = 0;
    this.#retransmit();
  }

  /**
   * The follower requests the chunk at `offset`. 0 means that it has restarted the transfer; another lower offset is
   * stale.
   */
  wanted(offset: number): void {
    if (offset > this.#received) {
      const chunk = this.#inFlight.find(({ end }) => end === offset);
      if (chunk !== undefined && offset > this.#repeatedUpTo)
        this.#timeoutTicks = TIMEOUT_ROUND_TRIPS * (this.#now - chunk.sentAt);
      this.#received = offset;
      this.#inFlight = this.#inFlight.filter(({ end }) => end > offset);
      this.#window = Math.min(this.#window + 1, MAX_CHUNKS_IN_FLIGHT);
      this.#idleTicks = 0;
    } else if (offset === 0 && this.#received > 0) this.restart();
  }

  #retransmit(): void {
    this.#inFlight = [];
    this.#window = 1;
    this.#hasSentLast = false;
    this.#idleTicks = 0;
  }
}
