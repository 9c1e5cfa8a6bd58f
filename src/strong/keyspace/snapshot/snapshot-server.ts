import type { Peer } from '../../../cluster/peers/peer.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import type { CopyMessage, SendCopyMessage } from '../../member/copy-messages.ts';
import type { Shard } from '../../shard/shard.ts';
import type { LocalSnapshot } from '../../shard/snapshot/shard-snapshot.ts';
import { KeyChunks } from './key-chunks.ts';

const CHUNK_BYTES = 128 << 10;
/** A snapshot holds memory, so it ends when its reader has been silent for this long. */
const IDLE_TIMEOUT_MS = 15_000;

interface Served {
  /** Undefined until the leader has confirmed that the replica is up to date. */
  snapshot?: LocalSnapshot;
  /** Undefined until the first `read`. */
  keys?: KeyChunks;
  heardMs: number;
}

/** Serves snapshots of this node's replicas to the `RemoteSnapshot`s of other nodes. */
export class SnapshotServer {
  readonly #clock: Clock;
  readonly #send: SendCopyMessage;
  readonly #firstDb: number;
  readonly #served = new Map<string, Served>();

  constructor(clock: Clock, send: SendCopyMessage, firstDb: number) {
    this.#firstDb = firstDb;
    this.#clock = clock;
    this.#send = send;
  }

  get hasReaders(): boolean {
    return this.#served.size > 0;
  }

  open(from: Peer, id: string, shard: Shard | undefined): void {
    if (this.#served.has(id)) return;
    if (shard === undefined) return this.#send(from, { kind: 'gone', id });
    const served: Served = { heardMs: this.#clock.monotonicMs() };
    this.#served.set(id, served);
    shard.snapshot(snapshot => {
      if (this.#served.get(id) !== served) return snapshot?.end();
      if (snapshot === undefined) return this.#send(from, { kind: 'gone', id });
      served.snapshot = snapshot;
      this.#send(from, { kind: 'opened', id, summary: snapshot.summary, encodesKeys: true });
    });
  }

  read(from: Peer, { id, offset, filter }: Extract<CopyMessage, { kind: 'read' }>): void {
    const snapshot = this.keep(from, id);
    if (snapshot === undefined) return;
    const served = this.#served.get(id)!;
    if (served.keys === undefined) {
      const databases = new Map(filter.databases.map(db => [db, db]));
      const request = { ...filter, databases, firstDb: this.#firstDb, isWanted: () => true };
      served.keys = new KeyChunks(output => snapshot.writeKeys(request, output));
      served.keys.value.compression = filter.compresses === false ? 'none' : 'fast';
    }
    // Only a delayed duplicate has an offset that is no longer available.
    const chunk = served.keys.read(offset, CHUNK_BYTES);
    if (chunk !== undefined) this.#send(from, { kind: 'chunk', id, offset, data: chunk.data, isLast: chunk.isLast });
  }

  keep(from: Peer, id: string): LocalSnapshot | undefined {
    const served = this.#served.get(id);
    if (served === undefined) this.#send(from, { kind: 'gone', id });
    else served.heardMs = this.#clock.monotonicMs();
    return served?.snapshot;
  }

  close(id: string): void {
    this.#served.get(id)?.snapshot?.end();
    this.#served.delete(id);
  }

  tick(): void {
    for (const [id, { heardMs }] of this.#served)
      if (this.#clock.monotonicMs() - heardMs >= IDLE_TIMEOUT_MS) this.close(id);
  }
}
