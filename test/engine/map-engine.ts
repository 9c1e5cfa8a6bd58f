import { Actors } from '../../src/cluster/clocks/actors.ts';
import type { Peer } from '../../src/cluster/peers/peer.ts';
import type { KeyOperation } from '../../src/commands/core/key-operation.ts';
import type { ServerKeyspace } from '../../src/commands/ports/keyspaces.ts';
import type { ReplicaVersion } from '../../src/commands/ports/replication.ts';
import { type Database, describeEmpty, type KeyedDatabase } from '../../src/engine/database.ts';
import type { Engine, EngineMembership } from '../../src/engine/engine.ts';
import { IN_MEMORY } from '../../src/engine-host/durability.ts';
import type { EngineHost } from '../../src/engine-host/engine-host.ts';
import type { EngineStorage } from '../../src/engine-host/engine-storage.ts';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { CrdtCollections } from '../../src/records/crdt/crdt-collections.ts';
import { DetachedValue } from '../../src/storage/operations/detached-value.ts';
import { END_OF_KEYS, type KeyPage } from '../../src/storage/operations/key-page.ts';
import { type LiveValue, type OutcomeSink, WRITTEN } from '../../src/storage/operations/outcome.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { ConflictJournal } from '../../src/storage/records/conflict-journal.ts';
import { NEVER } from '../../src/storage/records/record.ts';

/** A keyspace that is a map in the memory of one node and replicates nothing. It supports `SET` and `DEL`. */
class MapDatabase implements KeyedDatabase {
  readonly policy: KeyspacePolicy;
  readonly durability = IN_MEMORY;
  readonly replicaCount = 1;
  readonly collections = new CrdtCollections(
    new RecordStore({ actors: new Actors(), hashKey: [1, 2] }),
    new ConflictJournal(0),
  );
  readonly #self: Peer;
  readonly #values = new Map<string, Buffer>();

  constructor(policy: KeyspacePolicy, self: Peer) {
    this.policy = policy;
    this.#self = self;
  }

  replicasOf(): readonly Peer[] {
    return [this.#self];
  }

  findHere(_slot: number, key: Uint8Array): LiveValue | undefined {
    const value = this.#values.get(Buffer.from(key).toString('latin1'));
    return value && new DetachedValue(value.length, NEVER, value);
  }

  trySetLocally(_slot: number, key: Uint8Array, value: Buffer): boolean {
    this.#values.set(Buffer.from(key).toString('latin1'), Buffer.from(value));
    return true;
  }

  run(operation: KeyOperation, sink: OutcomeSink): void {
    const { slot, key } = operation;
    const found = this.findHere(slot, key);
    if (operation.kind === 'read') return sink.complete({ status: 'read', found });
    const mutation = operation.kind === 'write' ? operation.mutation : undefined;
    if (mutation?.kind === 'set') this.trySetLocally(slot, key, Buffer.from(mutation.value));
    else if (mutation?.kind === 'delete') this.#values.delete(Buffer.from(key).toString('latin1'));
    else return sink.complete({ status: 'refused', error: 'ERR a map cannot do that' });
    sink.complete({ status: 'written', applied: mutation.kind === 'set' || found !== undefined, before: undefined });
  }

  get size(): Database['size'] {
    return { keys: this.#values.size, usedBytes: 0 };
  }

  describe(): ServerKeyspace {
    return { ...describeEmpty(this.policy), replicas: 1, readNeed: 1, writeNeed: 1, ...this.size };
  }

  watch(): void {}

  keysInSlot(slot: number): number {
    return [...this.#values.keys()].filter(key => slotOf(Buffer.from(key, 'latin1')) === slot).length;
  }

  listKeys(_from: number, _limit: number, done: (page: KeyPage) => void): void {
    done({ keys: [...this.#values.keys()].map(name => Buffer.from(name, 'latin1')), next: END_OF_KEYS });
  }

  countKeys(done: (result: { count: number }) => void): void {
    done({ count: this.#values.size });
  }

  flush(sink: OutcomeSink): void {
    this.#values.clear();
    sink.complete(WRITTEN);
  }

  versionHere(key: Uint8Array): ReplicaVersion {
    const found = this.findHere(0, key);
    return { node: this.#self.name, status: found === undefined ? 'absent' : 'value', refilling: false };
  }
}

/** The smallest engine: it has no peers, no disk and no part in ring changes. */
export class MapEngine implements Engine, EngineMembership {
  readonly membership = this;
  readonly databases: ReadonlyMap<number, Database>;
  readonly messageTypes = [];

  constructor(policies: readonly KeyspacePolicy[], host: EngineHost) {
    this.databases = new Map(policies.map(policy => [policy.db, new MapDatabase(policy, host.self)]));
  }

  adopt(): void {}
  progress = () => ({});
  gauges = () => ({});
  openStorage = (): EngineStorage => ({
    restore: (_completeness, _isDamaged, done) => done(undefined, { records: 0, damaged: 0 }),
    begin: () => {},
    *rewrite() {
      yield;
      return [];
    },
  });
  isHeldWithout = () => false;
  receive(): void {}
  linkDown(): void {}
  tick(): void {}
}
