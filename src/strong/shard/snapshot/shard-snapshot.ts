import { CopyError, type CopyFilter, type CopySteps, FLUSHED } from '../../../engine-host/keyspace-copy.ts';
import type { Steps } from '../../../lib/steps.ts';
import { Reservation, type WorkingMemory } from '../../../lib/working-memory.ts';
import type { KeyOutput } from '../../../protocol/rdb/file-output.ts';
import { slotFilter } from '../../../protocol/redis/slots.ts';
import { encodeCatalog } from '../../../search/schema/catalog.ts';
import type { DatasetTime } from '../../../types/dataset/execution-context.ts';
import { encodeFeeds } from '../../machine/change-feeds/definitions.ts';
import { ROOT_SHARD, runsOf } from '../../machine/shards/shard-map.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import type { SnapshotSummary } from '../../member/copy-messages.ts';
import { DatasetEncoder, reservePreserved } from '../../member/snapshot/dataset-encoder.ts';
import { KeyEncoder } from './key-encoder.ts';

const NO_MEMORY =
  'too many keys have changed meanwhile to keep their old values: try again, or give the node more memory';

/** What a copy reads of a shard. */
export interface CopyRequest extends Omit<CopyFilter, 'slots'> {
  /** The number of the keyspace's first database. */
  readonly firstDb: number;
  isWanted(slot: number): boolean;
}

/** A shard at one log index, on this node or another one. */
export interface ShardSnapshot {
  readonly summary: SnapshotSummary;
  /** As in `KeyspaceCopy`. */
  isFlushed?(): boolean;
  /** As in `KeyspaceCopy`. */
  writeKeys(request: CopyRequest, output: KeyOutput, wake: () => void): CopySteps;
  /** Stops copying on write. Call this in any case. */
  end(): void;
}

/** A copy-on-write snapshot of this node's replica. It outlives that replica. */
export class LocalSnapshot implements ShardSnapshot {
  readonly summary: SnapshotSummary;
  readonly isFlushed: () => boolean;
  hasEnded = false;
  /** Those that have yet to be read, by the index of their database. */
  readonly #datasets = new Map<number, DatasetEncoder>();
  readonly #time: DatasetTime;
  #wasFlushed = false;
  #held: Reservation | undefined;

  /** The state machine must be between two log entries. */
  constructor({ replica, shard: { id, map, catalog, feeds } }: StateMachine) {
    const { databases, libraries } = replica;
    const { flushAllCount } = databases;
    this.isFlushed = () => databases.flushAllCount > flushAllCount;
    this.summary = {
      mapVersion: map.version,
      slots: runsOf(map, id),
      frozenFor: map.transfer?.from === id ? map.transfer.to : null,
      changes: databases.shared.version,
      databases: databases.filled.map(({ dbIndex, collections }) => ({
        dbIndex,
        hasFieldExpiry: collections.expiringHashes.size > 0,
      })),
      libraries: id === ROOT_SHARD ? libraries.all().map(({ name, code }) => ({ name, code })) : [],
      ...(id === ROOT_SHARD && { catalog: encodeCatalog(catalog), feeds: encodeFeeds(feeds) }),
    };
    this.#time = { ...replica.header.time };
    const onCleared = (): void => {
      this.#wasFlushed = true;
    };
    for (const each of databases.filled) this.#datasets.set(each.dbIndex, new DatasetEncoder(each, true, onCleared));
  }

  *writeKeys(request: CopyRequest, output: KeyOutput): Generator<undefined, void> {
    for (const steps = this.#write(request, output); !this.hasEnded; yield) if (steps.next().done) return;
    throw new CopyError(this.#wasFlushed ? FLUSHED : NO_MEMORY);
  }

  *#write({ databases, firstDb, hasFieldExpiry, ...request }: CopyRequest, output: KeyOutput): Steps<void> {
    // A key in a slot that the shard does not own may have arrived only in part.
    const isOwned = slotFilter(this.summary.slots);
    const isWanted = (slot: number): boolean => isOwned(slot) && request.isWanted(slot);
    const source = { time: this.#time, hasFieldExpiry, isWanted };
    for (const dbIndex of this.#datasets.keys()) if (!databases.has(firstDb + dbIndex)) this.#release(dbIndex);
    const encoders = new Map<number, KeyEncoder>();
    for (const [dbIndex, dataset] of this.#datasets)
      encoders.set(dbIndex, new KeyEncoder({ ...source, dataset, db: firstDb + dbIndex }, output));
    for (const [dbIndex, encoder] of encoders) {
      while (yield* encoder.writeSome())
        // Old records hold memory, so those of later databases do not wait for their turn.
        for (const [other, dataset] of this.#datasets)
          if (dataset.hasPreserved) yield* encoders.get(other)!.writeSome();
      this.#release(dbIndex);
      encoders.delete(dbIndex);
    }
  }

  #release(dbIndex: number): void {
    this.#datasets.get(dbIndex)!.end();
    this.#datasets.delete(dbIndex);
  }

  /** Ends the snapshot if its old values do not fit, which makes `writeKeys` fail. Call this often. */
  checkMemory(memory: WorkingMemory): void {
    this.#held ??= new Reservation(memory, 'external');
    if (!reservePreserved([...this.#datasets.values()], this.#held, memory)) this.end();
  }

  end(): void {
    this.hasEnded = true;
    this.#held?.release();
    for (const dbIndex of this.#datasets.keys()) this.#release(dbIndex);
  }
}
