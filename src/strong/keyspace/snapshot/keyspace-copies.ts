import type { Peer } from '../../../cluster/peers/peer.ts';
import type { EngineHost } from '../../../engine-host/engine-host.ts';
import type { KeyspaceCopy } from '../../../engine-host/keyspace-copy.ts';
import { randomElement, randomHex } from '../../../lib/random.ts';
import type { ShardId } from '../../machine/shards/shard-map.ts';
import type { CopyMessage, SendCopyMessage } from '../../member/copy-messages.ts';
import { encodeStrong } from '../../member/messages.ts';
import type { ShardSet } from '../shards/shard-set.ts';
import { ChangeCounts } from './change-counts.ts';
import { RemoteSnapshot, type SnapshotDone } from './remote-snapshot.ts';
import { SnapshotServer } from './snapshot-server.ts';
import { SnapshotSet } from './snapshot-set.ts';

const ID_BYTES = 12;
/** A copy that still lacks a shard after this long releases the snapshots of the others. */
const START_TIMEOUT_MS = 5_000;

/** A copy whose snapshots are being taken. */
interface Start {
  readonly snapshots: SnapshotSet;
  readonly requested: Set<ShardId>;
  readonly deadlineMs: number;
  readonly done: (copy: KeyspaceCopy | undefined) => void;
}

/** Starts copies of a strong keyspace for RDB files, wherever its shards are, and serves those of other nodes. */
export class KeyspaceCopies {
  readonly changes: ChangeCounts;
  readonly #shards: ShardSet;
  readonly #db: number;
  readonly #host: EngineHost;
  readonly #send: SendCopyMessage;
  readonly #server: SnapshotServer;
  readonly #remotes = new Map<string, RemoteSnapshot>();
  readonly #starts = new Set<Start>();

  constructor(shards: ShardSet, db: number, host: EngineHost) {
    this.#shards = shards;
    this.#db = db;
    this.#host = host;
    this.#send = (to, message) => void host.send(to, encodeStrong(db, { type: 'copy', message }));
    this.#server = new SnapshotServer(host.clock, this.#send, db);
    this.changes = new ChangeCounts(shards, host.clock, this.#send);
  }

  get hasRemoteReaders(): boolean {
    return this.#server.hasReaders;
  }

  /** As `StrongDatabase.copy`. */
  start(done: Start['done']): void {
    const deadlineMs = this.#host.clock.monotonicMs() + START_TIMEOUT_MS;
    const start: Start = { snapshots: new SnapshotSet(this.#shards, this.#db), requested: new Set(), deadlineMs, done };
    this.#starts.add(start);
    this.#requestLacking(start);
  }

  #requestLacking(start: Start): void {
    const { snapshots, requested } = start;
    for (const id of snapshots.lacking) {
      if (requested.has(id)) continue;
      requested.add(id);
      this.#takeSnapshot(id, snapshot => {
        requested.delete(id);
        if (snapshot === undefined || !this.#starts.has(start)) return snapshot?.end();
        snapshots.put(id, snapshot);
        if (snapshots.lacking.size > 0) return;
        this.#starts.delete(start);
        start.done(snapshots);
      });
    }
  }

  #takeSnapshot(shardId: ShardId, done: SnapshotDone): void {
    const { random, clock } = this.#host;
    const shard = this.#shards.get(shardId);
    if (shard === undefined) return done(undefined);
    shard.snapshot(local => {
      if (local !== undefined) return done(local);
      const voters = shard.view.reachableOthers();
      const near = voters.filter(({ isRemote }) => !isRemote);
      const voter = randomElement(random, near.length > 0 ? near : voters);
      if (voter === undefined) return done(undefined);
      const id = randomHex(random, ID_BYTES);
      const remote = new RemoteSnapshot(id, shardId, voter, clock, this.#send);
      this.#remotes.set(id, remote);
      remote.open(done);
    });
  }

  receive(from: Peer, message: CopyMessage): void {
    switch (message.kind) {
      case 'open':
        return this.#server.open(from, message.id, this.#shards.get(message.shard));
      case 'read':
        return this.#server.read(from, message);
      case 'keep':
        return void this.#server.keep(from, message.id);
      case 'close':
        return this.#server.close(message.id);
      case 'count':
      case 'counts':
        return this.changes.receive(from, message);
      default:
        return this.#remotes.get(message.id)?.receive(message);
    }
  }

  tick(): void {
    this.#server.tick();
    for (const [id, remote] of this.#remotes) {
      if (remote.hasEnded) this.#remotes.delete(id);
      else remote.tick();
    }
    for (const start of this.#starts) {
      if (this.#host.clock.monotonicMs() < start.deadlineMs) this.#requestLacking(start);
      else {
        this.#starts.delete(start);
        start.snapshots.end();
        start.done(undefined);
      }
    }
  }
}
