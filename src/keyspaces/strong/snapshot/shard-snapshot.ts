import type { WorkingMemory } from '../../../lib/working-memory.ts';
import { encodeCatalog } from '../../../search/schema/catalog.ts';
import { CopyError, type CopyStep, type WAITING } from '../../keyspace-copy.ts';
import { ROOT_SHARD, runsOf } from '../shards/shard-map.ts';
import type { StateMachine } from '../state-machine.ts';
import type { SnapshotSummary } from './copy-messages.ts';
import { SLICE_BYTES } from './frames.ts';
import { type CopyRequest, ReplicaCopy } from './replica-copy.ts';
import { SnapshotEncoder } from './snapshot.ts';

const NO_MEMORY =
  'too many keys have changed meanwhile to keep their old values: try again, or give the node more memory';

/** A shard at one log index, on this node or another one. */
export interface ShardSnapshot {
  readonly summary: SnapshotSummary;
  /** As `KeyspaceCopy.keys`. */
  keys(request: CopyRequest, wake: () => void): Iterable<CopyStep | typeof WAITING>;
  /** Stops copying on write. Call this in any case. */
  end(): void;
}

/** A copy-on-write snapshot of this node's replica. It outlives that replica. */
export class LocalSnapshot implements ShardSnapshot {
  readonly summary: SnapshotSummary;
  hasEnded = false;
  readonly #encoder: SnapshotEncoder;

  /** The state machine must be between two log entries. */
  constructor({ replica, shard: { id, map, catalog } }: StateMachine) {
    const { databases, libraries } = replica;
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
      ...(id === ROOT_SHARD && { catalog: encodeCatalog(catalog) }),
    };
    this.#encoder = new SnapshotEncoder(0, replica, { outlivesFlush: true });
  }

  *keys(request: CopyRequest): Generator<CopyStep> {
    const steps = new ReplicaCopy(request, this.summary.slots, this.#encoder.lendPages()).keys(this.#slices());
    while (!this.hasEnded) {
      const { done, value } = steps.next();
      if (done) return;
      yield value;
    }
    throw new CopyError(NO_MEMORY);
  }

  /** Ends the snapshot if its old values do not fit, which makes `keys` fail. Call this often. */
  checkMemory(memory: WorkingMemory): void {
    if (!this.#encoder.fitsIn(memory)) this.end();
  }

  *#slices(): Generator<Uint8Array> {
    for (let offset = 0; ; ) {
      const { data, isLast } = this.#encoder.read(offset, SLICE_BYTES)!;
      yield data;
      if (isLast) return;
      offset += data.length;
    }
  }

  end(): void {
    this.hasEnded = true;
    this.#encoder.end();
  }
}
