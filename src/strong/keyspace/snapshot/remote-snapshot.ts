import type { Peer } from '../../../cluster/peers/peer.ts';
import { CopyError, type CopySteps, WAITING } from '../../../engine-host/keyspace-copy.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import type { KeyOutput } from '../../../protocol/rdb/file-output.ts';
import type { ChunkData } from '../../../raft/snapshot.ts';
import type { ShardId } from '../../machine/shards/shard-map.ts';
import type { CopyMessage, SendCopyMessage } from '../../member/copy-messages.ts';
import type { CopyRequest, ShardSnapshot } from '../../shard/snapshot/shard-snapshot.ts';
import { chunkReader } from './key-chunks.ts';

/** After this long a `read` is repeated, or a `keep` is sent. */
const RESEND_MS = 1_000;
/** Short enough to try another voter before the start of a save times out. */
const OPEN_TIMEOUT_MS = 2_000;
const READ_TIMEOUT_MS = 10_000;

export type SnapshotDone = (snapshot: ShardSnapshot | undefined) => void;

/** Pulls a snapshot from the `SnapshotServer` of a voter, one chunk ahead of its consumer. */
export class RemoteSnapshot {
  hasEnded = false;
  readonly #id: string;
  readonly #shard: ShardId;
  readonly #voter: Peer;
  readonly #clock: Clock;
  readonly #sendTo: SendCopyMessage;
  /** Set while `open` awaits its response. */
  #opened: SnapshotDone | undefined;
  /** Set while a `read` awaits its response. */
  #offset: number | undefined;
  /** Set before the first `read`. */
  #filter: Extract<CopyMessage, { kind: 'read' }>['filter'] | undefined;
  #chunk: ChunkData | undefined;
  #wake: (() => void) | undefined;
  #sentMs = 0;
  #deadlineMs = Number.POSITIVE_INFINITY;

  constructor(id: string, shard: ShardId, voter: Peer, clock: Clock, send: SendCopyMessage) {
    this.#id = id;
    this.#shard = shard;
    this.#voter = voter;
    this.#clock = clock;
    this.#sendTo = send;
  }

  /** Calls `done` once. */
  open(done: SnapshotDone): void {
    this.#opened = done;
    this.#deadlineMs = this.#clock.monotonicMs() + OPEN_TIMEOUT_MS;
    this.#send({ kind: 'open', id: this.#id, shard: this.#shard });
  }

  receive(message: Extract<CopyMessage, { kind: 'opened' | 'chunk' | 'gone' }>): void {
    if (message.kind === 'gone') this.#end();
    else if (message.kind === 'opened' && this.#opened !== undefined)
      this.#resume({
        summary: message.summary,
        writeKeys: (request, output, wake) => this.#writeKeys(request, output, wake),
        end: () => this.#end(),
      });
    else if (message.kind === 'chunk' && message.offset === this.#offset) {
      this.#chunk = message;
      this.#resume();
    }
  }

  tick(): void {
    const [id, offset, nowMs] = [this.#id, this.#offset, this.#clock.monotonicMs()];
    if (nowMs >= this.#deadlineMs || !this.#voter.alive) this.#end();
    else if (nowMs - this.#sentMs >= RESEND_MS)
      this.#send(offset === undefined ? { kind: 'keep', id } : this.#readAt(offset));
  }

  *#writeKeys({ databases, hasFieldExpiry, isWanted }: CopyRequest, output: KeyOutput, wake: () => void): CopySteps {
    this.#filter = {
      databases: [...databases.keys()],
      hasFieldExpiry,
      compresses: output.value.compression !== 'none',
    };
    const read = chunkReader(output, isWanted);
    for (const chunk of this.#chunks(wake)) {
      if (chunk !== WAITING) read(chunk);
      yield chunk === WAITING ? WAITING : undefined;
    }
  }

  *#chunks(wake: () => void): Generator<Uint8Array | typeof WAITING> {
    this.#request(0);
    for (let offset = 0; ;) {
      const { data, isLast } = yield* this.#nextChunk(wake);
      offset += data.length;
      if (!isLast) this.#request(offset);
      yield data;
      if (isLast) return;
    }
  }

  *#nextChunk(wake: () => void): Generator<typeof WAITING, ChunkData> {
    while (this.#chunk === undefined) {
      if (this.hasEnded) throw new CopyError(`${this.#voter.name} has stopped sending shard ${this.#shard}: try again`);
      this.#wake = wake;
      yield WAITING;
    }
    return this.#chunk;
  }

  #request(offset: number): void {
    this.#chunk = undefined;
    this.#offset = offset;
    this.#deadlineMs = this.#clock.monotonicMs() + READ_TIMEOUT_MS;
    this.#send(this.#readAt(offset));
  }

  #readAt(offset: number): CopyMessage {
    return { kind: 'read', id: this.#id, offset, filter: this.#filter! };
  }

  /** Ends the wait for a response. */
  #resume(snapshot?: ShardSnapshot): void {
    const [opened, wake] = [this.#opened, this.#wake];
    this.#opened = this.#wake = this.#offset = undefined;
    this.#deadlineMs = Number.POSITIVE_INFINITY;
    opened?.(snapshot);
    wake?.();
  }

  #end(): void {
    this.#send({ kind: 'close', id: this.#id });
    this.hasEnded = true;
    this.#resume();
  }

  #send(message: CopyMessage): void {
    this.#sentMs = this.#clock.monotonicMs();
    if (!this.hasEnded) this.#sendTo(this.#voter, message);
  }
}
