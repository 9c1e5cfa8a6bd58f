import type { CopyFilter, CopySteps, KeyspaceCopy } from '../../../engine-host/keyspace-copy.ts';
import type { KeyOutput } from '../../../protocol/rdb/file-output.ts';
import { SLOT_COUNT } from '../../../protocol/redis/slots.ts';
import { savedIndexes } from '../../../search/schema/catalog.ts';
import { savedFeeds } from '../../machine/change-feeds/definitions.ts';
import { ALL_SLOTS, ownerOf, ROOT_SHARD, type ShardId, splitByServer } from '../../machine/shards/shard-map.ts';
import type { SnapshotSummary } from '../../member/copy-messages.ts';
import type { ShardSnapshot } from '../../shard/snapshot/shard-snapshot.ts';
import type { ShardSet } from '../shards/shard-set.ts';
import { SlotCoverage } from './slot-coverage.ts';

/**
 * At most one snapshot of each shard. Once none is `lacking`, they are a copy of the keyspace with each slot once.
 *
 * A slot that moves after its target's snapshot and before its source's is in neither, so the target needs a new
 * snapshot. That opens no other gap, because during one resharding a shard only gains or only loses slots.
 */
export class SnapshotSet implements KeyspaceCopy {
  readonly #shards: ShardSet;
  readonly #firstDb: number;
  readonly #snapshots = new Map<ShardId, ShardSnapshot>();

  constructor(shards: ShardSet, firstDb: number) {
    this.#shards = shards;
    this.#firstDb = firstDb;
  }

  put(id: ShardId, snapshot: ShardSnapshot): void {
    this.#snapshots.get(id)?.end();
    this.#snapshots.set(id, snapshot);
  }

  /** The shards that need a snapshot, or a newer one. */
  get lacking(): ReadonlySet<ShardId> {
    const { map } = this.#shards;
    const gaps = new SlotCoverage(this.#summaries).missing.flatMap(range => [...splitByServer(map, range)]);
    const targets = this.#summaries.flatMap(({ frozenFor }) => frozenFor ?? []);
    const required = [ROOT_SHARD, ...targets].filter(id => !this.#snapshots.has(id));
    return new Set([...required, ...gaps.map(({ first }) => ownerOf(map, first))]);
  }

  get #summaries(): readonly SnapshotSummary[] {
    return Array.from(this.#snapshots.values(), ({ summary }) => summary);
  }

  get isFlushed(): boolean {
    return this.#snapshots.values().some(snapshot => snapshot.isFlushed?.());
  }

  get libraries(): ReadonlyMap<string, Buffer> {
    return new Map(
      this.#snapshots.get(ROOT_SHARD)!.summary.libraries.map(({ name, code }) => [name, Buffer.from(code)]),
    );
  }

  get feeds(): KeyspaceCopy['feeds'] {
    const { feeds } = this.#snapshots.get(ROOT_SHARD)!.summary;
    return feeds === undefined ? [] : savedFeeds(feeds, this.#firstDb);
  }

  get indexes(): KeyspaceCopy['indexes'] {
    const { catalog } = this.#snapshots.get(ROOT_SHARD)!.summary;
    return catalog === undefined ? [] : savedIndexes(catalog, this.#firstDb);
  }

  get databases(): KeyspaceCopy['databases'] {
    return this.#summaries
      .flatMap(({ databases }) => databases)
      .map(({ dbIndex, hasFieldExpiry }) => ({ db: this.#firstDb + dbIndex, hasFieldExpiry }));
  }

  get changes(): ReadonlyMap<ShardId, number> {
    return new Map(Array.from(this.#snapshots, ([id, { summary }]) => [id, summary.changes]));
  }

  *writeKeys(filter: CopyFilter, output: KeyOutput, wake: () => void): CopySteps {
    const coverage = new SlotCoverage(this.#summaries);
    const sources = new Array<SnapshotSummary | undefined>(SLOT_COUNT);
    for (const { first, last } of filter.slots ?? [ALL_SLOTS])
      for (let slot = first; slot <= last; slot++) sources[slot] = coverage.sourceOf(slot);
    const needed = new Set(sources);
    for (const snapshot of this.#snapshots.values()) if (!needed.has(snapshot.summary)) snapshot.end();
    for (const snapshot of this.#snapshots.values().filter(({ summary }) => needed.has(summary))) {
      const isWanted = (slot: number): boolean => sources[slot] === snapshot.summary;
      yield* snapshot.writeKeys({ ...filter, firstDb: this.#firstDb, isWanted }, output, wake);
      snapshot.end();
    }
  }

  end(): void {
    for (const snapshot of this.#snapshots.values()) snapshot.end();
  }
}
