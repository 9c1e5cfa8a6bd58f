import type { StrongRequest } from '../../engine-host/strong-request.ts';
import { assert } from '../../lib/assert.ts';
import { internalRequest } from '../machine/requests/internal-request.ts';
import { ADOPT_MAP, commandOf, DROP_FOREIGN, formatRanges } from '../machine/shards/shard-commands.ts';
import { encodeMap, FIRST_MAP, ROOT_SHARD, runsOf, type ShardId, type ShardMap } from '../machine/shards/shard-map.ts';
import { keysIn } from '../machine/shards/slot-keys.ts';
import { foreignRanges } from '../machine/shards/slot-ranges.ts';
import type { Group } from '../member/group.ts';
import { KeyBudget } from './key-budget.ts';

/** The keys of a database that one entry deletes. */
const DROPPED_KEYS = 2_000;

export function adoptionOf(map: ShardMap): StrongRequest {
  return internalRequest('write', 0, commandOf(ADOPT_MAP, encodeMap(map)));
}

/** On a shard's leader: makes the shard adopt the latest map, and delete the keys of slots that it no longer has. */
export class MapAdoption {
  readonly #group: Group;
  readonly #latest: () => ShardMap;
  readonly #isMapConfirmed: () => boolean;
  #isInFlight = false;
  /** The node's and the shard's maps when there was last nothing to do. */
  #lastChecked = { latest: FIRST_MAP, adopted: FIRST_MAP };

  constructor(group: Group, latest: () => ShardMap, isMapConfirmed: () => boolean) {
    this.#group = group;
    this.#latest = latest;
    this.#isMapConfirmed = isMapConfirmed;
  }

  /** Call this when the node's map has changed, after entries have been applied, and at each tick. */
  check(): void {
    if (this.#latest() !== FIRST_MAP && this.#group.leads) this.#group.gaps.schedule(this.#step);
  }

  readonly #step = (): void => {
    const { id, map: adopted } = this.#group.machine.shard;
    const latest = this.#latest();
    if (this.#isInFlight || (latest === this.#lastChecked.latest && adopted === this.#lastChecked.adopted)) return;
    // A shard without a map cannot tell which slots it has given away, and this node may have missed that.
    if (adopted.version === FIRST_MAP.version && !this.#isMapConfirmed()) return;
    const isBehind = latest.version > adopted.version && differFor(id, latest, adopted);
    const requests = isBehind ? [adoptionOf(latest)] : this.#deletions();
    if (requests.length === 0) {
      this.#lastChecked = { latest, adopted };
      return;
    }
    // Set first: with a single voter the entry is applied synchronously.
    this.#isInFlight = true;
    this.#group.propose(requests, () => {
      this.#isInFlight = false;
    });
  };

  #deletions(): readonly StrongRequest[] {
    const { databases, shard } = this.#group.machine;
    const ranges = foreignRanges(shard);
    const latest = this.#latest();
    const owned = latest.version < shard.map.version ? [] : runsOf(latest, shard.id);
    assert(
      !owned.some(run => ranges.some(({ first, last }) => first <= run.last && run.first <= last)),
      `Cannot delete the keys of slots that shard ${shard.id} has given away: the latest map assigns them to it`,
    );
    for (const dataset of databases.all) {
      const budget = new KeyBudget();
      const keys: Buffer[] = [];
      for (const { key } of ranges.values().flatMap(range => keysIn(dataset, range)))
        if (!budget.take(key) || keys.push(key) === DROPPED_KEYS) break;
      if (keys.length > 0) return [internalRequest('write', dataset.dbIndex, commandOf(DROP_FOREIGN, ...keys))];
    }
    return [];
  }
}

function differFor(id: ShardId, a: ShardMap, b: ShardMap): boolean {
  const isInTransfer = [a, b].some(({ transfer }) => transfer?.from === id || transfer?.to === id);
  return id === ROOT_SHARD || isInTransfer || formatRanges(runsOf(a, id)) !== formatRanges(runsOf(b, id));
}
