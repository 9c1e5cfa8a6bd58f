import { Actors } from '../../src/cluster/clocks/actors.ts';
import { LeaderlessEngine } from '../../src/dynamo/leaderless-engine.ts';
import type { SimKey } from '../../src/sim/checkers/stored-key.ts';
import type { SimProcess } from '../../src/sim/world/sim-process.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { NEVER } from '../../src/storage/records/record.ts';

export interface TestProcessOptions {
  readonly name?: string;
  /** Whether it is a replica of all keys or of none. */
  readonly isReplica?: boolean;
  /** The replicas of every slot, in order. */
  readonly replicas?: readonly string[];
  /** The epoch of its ring. */
  readonly epoch?: number;
}

/** Keyspace 1 of a process with a real store, reduced to what the checkers inspect. */
export class TestProcess {
  readonly process: SimProcess;
  readonly store: RecordStore;
  readonly #actors = new Actors();

  constructor({ name = 'n1', isReplica = true, replicas = ['n1', 'n2'], epoch = 1 }: TestProcessOptions = {}) {
    this.store = new RecordStore({ actors: this.#actors, hashKey: [1, 2] });
    const placement = {
      ownsSlot: () => isReplica,
      replicaCount: replicas.length,
      replicasOf: () => replicas.map(replica => ({ name: replica })),
    };
    const keyspaces = new Map([[1, { store: this.store, placement }]]);
    const engine = Object.create(LeaderlessEngine.prototype, {
      keyspaces: { value: keyspaces },
      context: { value: { actors: this.#actors } },
    });
    const topology = { epoch, members: replicas.map(replica => ({ name: replica })), departing: [] };
    const cluster = { engines: [engine], topology };
    this.process = { name, node: { cluster, member: { hasLeft: false } } } as unknown as SimProcess;
  }

  /** Holds the value, or a tombstone where it is undefined, from now on. */
  put({ slot, bytes }: SimKey, value: string | undefined, stamp: number, actor = 'n1.0a', expiryAtMs = NEVER): this {
    const written = value === undefined ? undefined : Buffer.from(value);
    this.store.putValue(slot, this.store.hashOf(bytes), bytes, written, stamp, this.#actors.intern(actor), expiryAtMs);
    return this;
  }

  /** Changes the expiry of the stored value. */
  expire({ slot, bytes }: SimKey, atMs: number, stamp: number, actor = 'n1.0a'): this {
    this.store.setExpiry(slot, this.store.hashOf(bytes), bytes, atMs, stamp, this.#actors.intern(actor));
    return this;
  }

  /** Drops a value that has expired by then, as nodes do. */
  dropExpired({ slot, bytes }: SimKey, wallMs: number): this {
    this.store.expiry.dropExpiredValue(slot, this.store.hashOf(bytes), bytes, wallMs);
    return this;
  }
}
